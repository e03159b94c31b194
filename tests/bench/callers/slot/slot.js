// The TypeScript SDK's worker of tests/bench/commits.
"use strict";

const { setTimeout } = require("node:timers/promises");
const { connect } = require(process.argv[2]);

async function main() {
  const client = await connect();
  const pauseMs = Number(process.env.HANDLER_MS);
  const topics = client.queues(process.env.TOPICS.split(","), { order: process.env.ORDER });
  await topics.run(async () => {
    if (pauseMs > 0) await setTimeout(pauseMs);
    console.log("mark");
  }, { concurrency: 1 });
}

void main();
