// The TypeScript side of tests/bench/sdks.

import assert from "node:assert/strict";
import { Client, connect } from "rukun";

const VALUE = "x".repeat(128);

type Operation = () => Promise<unknown>;

async function operationFor(client: Client, workload: string, name: string): Promise<Operation> {
  if (workload === "lock") return () => client.withLock(name, () => undefined);
  if (workload === "queue") {
    const queue = client.queue(name);
    return async () => {
      await queue.publish(VALUE);
      const [job] = await queue.take({ waitMs: 5000 });
      await job.ack();
    };
  }
  const cache = client.cache();
  await cache.put(name, VALUE);
  return async () => assert.equal(await cache.get(name), VALUE);
}

async function measure(operations: Operation[], seconds: number): Promise<object> {
  const began = performance.now();
  const cpu = process.cpuUsage();
  let count = 0;
  await Promise.all(
    operations.map(async (operation) => {
      for (; performance.now() - began < seconds * 1000; count++) await operation();
    }),
  );
  const { user, system } = process.cpuUsage(cpu);
  return {
    operations: count,
    seconds: (performance.now() - began) / 1000,
    cpu_seconds: (user + system) / 1e6,
  };
}

async function main([workload, callers, warmUp, seconds]: string[]): Promise<void> {
  const client = await connect();
  const operations: Operation[] = [];
  for (let number = 0; number < Number(callers); number++) {
    operations.push(await operationFor(client, workload, `${workload}-${number}`));
  }
  await measure(operations, Number(warmUp));
  console.log(JSON.stringify(await measure(operations, Number(seconds))));
  await client.close();
}

void main(process.argv.slice(2));
