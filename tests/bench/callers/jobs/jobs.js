// The TypeScript SDK's producer and worker of tests/bench/jobs, which describes the arguments.
"use strict";

const { createInterface } = require("node:readline");

const [sdk, role, argument] = process.argv.slice(2);

async function main() {
  const queue = (await require(sdk).connect()).queue("jobs");
  if (role === "work") {
    await queue.run(async (job) => {
      if (job.data.mark) console.log();
    }, { concurrency: Number(argument) });
  }
  for await (const line of createInterface({ input: process.stdin })) {
    const count = Number(line);
    for (let i = 1; i <= count; i++) {
      await queue.publish({ text: argument, mark: i === 1 || i === count });
    }
    console.log();
  }
}

void main();
