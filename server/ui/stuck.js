/* Work that is not moving, for the overview. `rukun doctor` reports the same. */

const STUCK_MS = 60000, STUCK_SHOWN = 10; /* of each kind */
const IDLE_TOPICS_MAX = 30, SCHEDULE_PAGES_MAX = 10;

/* The Celery transport keeps records in these topics, which have no consumers. */
const BOOKKEEPING = /kombu\.(bindings\.|expiry$|parts$)/;

const longestFirst = (items, key) => items.sort((a, b) => b[key] - a[key]);

async function unconsumedBacklog({ topic, ready, oldest_ms }) {
  if ((await jobCall("/queue/consumers", { topic }))?.consumers.length !== 0) return null;
  const first = (await jobCall("/queue/peek", { topic, limit: 1 }))?.messages[0];
  const noun = first && sourceOf(first) ? "dead letter" : "ready message";
  return ["Topic ", topicLink(topic), ` has ${counted(ready, noun)} and no consumers. `,
    `The oldest has waited for ${span(oldest_ms)}.`];
}

/* A consumer that is busy for long does not poll, but has a message in flight. */
async function unconsumedBacklogs(topics) {
  const idle = topics.filter(one => one.oldest_ms >= STUCK_MS && !one.in_flight && !one.paused
    && !BOOKKEEPING.test(one.topic));
  return (await Promise.all(idle.slice(0, IDLE_TOPICS_MAX).map(unconsumedBacklog))).filter(Boolean);
}

async function blockedSubscribers(topics) {
  const late = (await relayBacklog(topics)).filter(one => one.oldest_ms > RELAY_LATE_MS);
  return longestFirst(late, "oldest_ms").map(one => ["Topic ", topicLink(one.to),
    ` is not accepting ${counted(one.count, "message")} from `, topicLink(one.topic),
    `. The oldest has waited for ${span(one.oldest_ms)}. It may be full or over its quota.`]);
}

async function blockedSchedules() {
  const blocked = [];
  for (let pages = 0, after; pages === 0 || (after && pages < SCHEDULE_PAGES_MAX); pages++) {
    const found = await jobCall("/schedule/list", { limit: 1000, after });
    blocked.push(...found?.schedules.filter(isBlocked) ?? []);
    after = found?.after;
  }
  return blocked.map(one => ["Schedule ",
    el("a", { href: listAddress("schedules", { search: one.name }) }, name(one.name)),
    " is blocked by its previous message in ", topicLink(one.topic),
    `. It has skipped ${counted(one.skipped, "firing")} in total.`]);
}

async function longLockWaits() {
  const locks = (await jobCall("/lock/top", { limit: 1000 }))?.locks ?? [];
  return longestFirst(locks.filter(one => one.waited_ms >= STUCK_MS), "waited_ms").map(one => [
    "A client has waited for the lock ", link(name(one.resource), "locks", one.resource),
    ` for ${span(one.waited_ms)}.`,
    one.owner && [" Its holder is ", name(one.owner), `, for ${span(one.held_ms)} so far.`]]);
}

/* The part of the overview, or false if nothing that the token may see is stuck. */
async function stuckWork() {
  const topics = await largestTopics();
  const kinds = await Promise.all([unconsumedBacklogs(topics), blockedSchedules(),
    blockedSubscribers(topics), longLockWaits()]);
  const lines = kinds.flatMap(found => found.length <= STUCK_SHOWN ? found
    : [...found.slice(0, STUCK_SHOWN), `At least ${count(found.length - STUCK_SHOWN)} more.`]);
  return lines.length > 0 && el("section", { class: "stuck", "aria-label": "Stuck work" },
    el("h2", null, "Stuck work"), el("ul", null, lines.map(line => el("li", null, line))));
}
