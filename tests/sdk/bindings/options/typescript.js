// Tries each option of the TypeScript SDK for test_sdk_options.py.
// The argument is the node's address.
"use strict";

const { connect } = require("rukun");

const VALUES = {
  "zero": 0, "empty": "", "undefined": undefined, "null": null, "wrong-type": new Map([[1, 2]]),
};
/** What an option needs in order to have a meaning. */
const COMPANIONS = {
  uniqueUntil: { unique: "u" }, fenceName: { fence: 7 }, replace: { unique: "u" },
  delayMaxMs: { unique: "u", replace: true },
};
const endpoints = process.argv[2];

async function first(iterator) {
  for await (const item of iterator) return item;
  return undefined;
}

const release = async (lock) => (await lock).release();

/** Each call by its name, with the options that it requires. */
function callsOf(client) {
  const [cache, queue, set] = [client.cache("c"), client.queue("t"), client.queue("t").jobSet("s")];
  const job = async () => (await queue.take())[0];
  const closed = () => client.queue("closed");
  const handle = () => {};
  return {
    "connect": [async (o) => {
      const own = await connect(o);
      await release(own.lock("l", { owner: "o" })).then(() => own.cache().get("k"))
        .finally(() => own.close());
    }, { endpoints, name: "n" }],
    "Cache.put": [(o) => cache.put("k", 1, o)],
    "Cache.putMany": [(o) => cache.putMany({ k: 1 }, o)],
    "Cache.delete": [(o) => cache.delete("k", o)],
    "Cache.add": [(o) => cache.add("k", 1, o)],
    "Cache.invalidate": [(o) => cache.invalidate(o)],
    "Cache.configure": [(o) => cache.configure(o)],
    "Cache.getOrFill": [(o) => cache.getOrFill("k", () => 1, o), { ttlMs: 60_000 }],
    "Queue.publish": [(o) => queue.publish(1, o)],
    "Queue.publishMany": [(o) => queue.publishMany([1, 2], o)],
    "Queue.configure": [(o) => queue.configure(o)],
    "Queue.purge": [(o) => queue.purge(o)],
    "Queue.peek": [(o) => first(queue.peek(o))],
    "Queue.redrive": [(o) => queue.redrive(o)],
    "Queue.pause": [(o) => queue.pause(o)],
    "Tenant.remove": [(o) => queue.tenant("a").remove(o)],
    "Tenant.redrive": [(o) => queue.tenant("a").redrive(o)],
    "Tenant.setPlan": [(o) => queue.tenant("a").setPlan(o), { inFlightMax: 2, rateMax: 5 }],
    "Queue.subscribe": [(o) => queue.subscribe("u", o)],
    "Queue.tenants": [(o) => queue.tenants(o)],
    "Queue.wait": [(o) => queue.wait("m1", o)],
    "Queue.take": [(o) => closed().take(o)],
    "Queue.consume": [(o) => first(closed().consume(o))],
    "Queue.run": [(o) => closed().run(handle, o)],
    "Client.queues": [(o) => client.queues(["closed", "u"], o).take()],
    "Client.worker": [(o) => client.worker(o).handle("closed", handle).handle("u", handle).run()],
    "Worker.handle": [(o) => client.worker().handle("closed", handle, o).run()],
    "Job.ack": [async (o) => (await job()).ack(o)],
    "Job.nack": [async (o) => (await job()).nack(o)],
    "FollowUp": [async (publish) => (await job()).ack({ publish }), { topic: "u", data: 1 }],
    "JobSet.submit": [(o) => set.submit([1], o)],
    "JobSet.cancel": [(o) => set.cancel(o)],
    "JobSet.results": [(o) => first(set.results(o))],
    "Client.jobSets": [(o) => first(client.jobSets(o))],
    "Client.schedules": [(o) => first(client.schedules(o))],
    "Client.setQuota": [(o) => client.setQuota("p", o)],
    "Client.limiter": [(o) => client.limiter("r", o).take(), { rate: 5 }],
    "Limiter.acquire": [(o) => client.limiter("r", { rate: 5 }).acquire(o)],
    "Schedule.set": [(o) => client.schedule("s").set(o), { topic: "t", cron: "@daily" }],
    "Client.lock": [(o) => release(client.lock("l", o)), { owner: "o" }],
    "Election.campaign": [(o) => release(client.election("e").campaign("v", o))],
    "Election.observe": [(o) => first(client.election("e").observe(o))],
  };
}

async function errorOf(call, options) {
  try {
    await call(options);
    return "";
  } catch (error) {
    return error.code === "forbidden" ? "" : String(error);
  }
}

async function main() {
  const client = await connect({ endpoints, deadlineMs: 60_000, sessionTtlMs: 3_600_000 });
  const mark = (...words) => client.cache().put("mark", words.join("\t"));
  await release(client.lock("opens the session"));
  await client.queue("closed").take({ keepalive: true }).catch(() => {});
  for (const [title, [call, required]] of Object.entries(callsOf(client))) {
    // The error for an unknown option lists the known ones.
    const known = /use (.*)$/.exec(await errorOf(call, { ...required, unknown: 1 }))[1].split(", ");
    await mark("", "", "");
    for (const name of known.filter((option) => option !== "endpoints")) {
      const base = { ...required, ...COMPANIONS[name] };
      const tries = [["unset", base], ["unset", base],
        ...Object.entries(VALUES).map(([label, value]) => [label, { ...base, [name]: value }])];
      for (const [label, options] of tries) {
        await mark(`${title}(${name})`, label, await errorOf(call, options));
      }
    }
    for (const [label, options] of [["unset", { ...required }], ["unset", { ...required }],
      ["number", 3600]]) {
      await mark(`${title}(options)`, label, await errorOf(call, options));
    }
  }
  await client.close();
  console.log("done");
}

void main();
