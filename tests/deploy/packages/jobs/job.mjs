// The main job in TypeScript's package: a lock, a message and a cache entry.

import assert from "node:assert/strict";
import { connect } from "rukun";

const client = await connect();
await client.withLock("installed", async (lock) => assert.ok(lock.fence > 0));
const queue = client.queue("typescript");
await queue.publish({ to: "you" });
const [job] = await queue.take({ waitMs: 5000 });
assert.deepEqual(job.data, { to: "you" });
await job.ack();
await client.cache().put("typescript", 1);
assert.equal(await client.cache().get("typescript"), 1);
await client.close();
console.log("typescript done");
