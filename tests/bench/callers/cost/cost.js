// The TypeScript SDK's program of `./dev bench calls`. Arguments: rukun or redis, and the address.
"use strict";

const assert = require("node:assert/strict");
const { createInterface } = require("node:readline");

const LARGE = Buffer.alloc(1000000, "l");

async function withRukun(address) {
  const cache = (await require("rukun").connect({ endpoints: address })).cache("node");
  await cache.put("large", LARGE);
  return (key) => cache.get(key);
}

async function withRedis(address) {
  const { createClient, commandOptions } = require("redis");
  const client = createClient({ url: `redis://${address}` });
  const asBytes = commandOptions({ returnBuffers: true });
  await client.connect();
  await client.set("large", LARGE);
  return (key) => client.get(asBytes, key);
}

async function main(system, address) {
  const read = await (system === "rukun" ? withRukun : withRedis)(address);
  for await (const line of createInterface({ input: process.stdin })) {
    const [name, count] = line.split(" ");
    for (let i = 0; i < Number(count); i++) assert.equal((await read(name)).length, LARGE.length);
    console.log("ok");
  }
}

main(...process.argv.slice(2));
