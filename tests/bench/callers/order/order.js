// The TypeScript program of `./dev bench order`: node order.js SDK ENDPOINTS NAME group|key COUNT
"use strict";

const [sdk, endpoints, name, work, count] = process.argv.slice(2);

async function main() {
  const client = await require(sdk).connect({ endpoints, deadlineMs: 120000 });
  const [queue, cache] = [client.queue(name), client.cache(name)];
  const data = { device: 7, celsius: 21.5 };
  const write = () =>
    work === "group" ? queue.publish(data, { group: "device-7" }) : cache.put("k", data);
  await write();
  const began = performance.now();
  await Promise.all(Array.from({ length: Number(count) }, write));
  console.log((performance.now() - began) / 1000);
  await client.close();
}

main();
