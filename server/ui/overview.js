/* What is wrong now, and how much is going on. */

/* /health reports only its status to a request without a token. */
const hasQuorum = health => health.quorum ?? health.status === "ok";

function outage(health, cluster) {
  const node = health.node ? `Node ${visible(health.node)}` : "This node";
  const reason = health.reason ? (cluster.engine === "redis" ? " Redis: " : " ") + visible(health.reason) : "";
  const voters = cluster.nodes.filter(one => one.role === "voter");
  if (!cluster.cluster) return `${node} has not joined a cluster${health.state ? ` (${visible(health.state)})` : ""}.`;
  if (voters.length && 2 * voters.filter(one => one.up).length <= voters.length) return `${node} cannot reach a majority of the nodes. Writes fail until quorum is restored.${reason}`;
  return `${node} is not ready.${reason}`;
}

const BACKUP_AGE_MAX_MS = 36 * 3600e3;
const backupAge = health => Math.max(0, health.clock_at - health.last_backup_at);

/* The field is absent with the Redis engine, and for a request without a token. */
function lastBackup(health) {
  if (health.last_backup_at === undefined) return null;
  return el("p", null, health.last_backup_at ? `Last backup: ${span(backupAge(health))} ago.` : "No backup is recorded.");
}

function problems(health, cluster, stats, quotas) {
  const out = [], says = (text, to) => out.push(el("li", { class: "bad" }, text, " ", el("a", { href: "#/" + to }, "View")));
  if (!hasQuorum(health)) says(outage(health, cluster), "nodes");
  for (const shard of health.missing_shards ?? []) says(`Redis shard ${visible(shard.address)} (slots ${shard.slots}${shard.locks ? ", with all locks" : ""}) is unavailable: ${visible(shard.reason)}.`, "nodes");
  if (health.redis_full) says("Redis is above 90% of its maxmemory, so cache writes are rejected. At 100%, all writes that add data are rejected. Above 110%, topics with failing jobs deliver new ones slowly.", "caches");
  if (health.backlog?.segments_corrupt) says(`Node ${visible(health.node)} has ${counted(health.backlog.segments_corrupt, "corrupt or missing segment file")}. It fetches a copy from the other nodes. If this persists, run rukun doctor.`, "nodes");
  for (const node of cluster.nodes) {
    if (node.damaged) says(`Node ${visible(node.name)} has corrupt data and must be replaced.`, "nodes");
    else if (node.problem) says(`N${visible(node.problem.slice(1))}.`, "nodes");
    else if (!node.up) says(`Node ${visible(node.name)} is down.`, "nodes");
    if (node.up && node.memory === "full") says(`Node ${visible(node.name)} is at its memory limit. The cluster rejects writes that add data. Consume or purge messages, or raise --memory-bytes.`, "nodes");
    else if (node.up && node.memory === "high") says(`Node ${visible(node.name)} is near its memory limit. The cluster rejects publishes and cache writes. Consume or purge messages, or raise --memory-bytes.`, "nodes");
    const left = node.disk_size ? ` (${bytes(node.disk_free)} free of ${bytes(node.disk_size)})` : "", enough = node.disk_bound ? bytes(2 * node.disk_bound) : "enough space";
    if (node.up && node.disk === "full") says(`The data disk of node ${visible(node.name)} is full${left}. The node falls behind, or the cluster rejects writes that add data if no majority has space. Free up space or enlarge the disk. The node recovers when ${enough} is free.`, "nodes");
    else if (node.up && node.disk === "high") says(`Node ${visible(node.name)} cannot store more of the backlog${left}. The cluster rejects publishes and cache writes. Consume or purge messages, or enlarge the disk.`, "nodes");
    else if (node.up && isDiskLow(node)) says(`The data disk of node ${visible(node.name)} is nearly full${left}. Free up space before the cluster starts to reject writes.`, "nodes");
  }
  for (const node of cluster.nodes) {
    if (node.up && node.behind > BEHIND_MAX) says(`Node ${visible(node.name)} is ${count(node.behind)} log entries behind the leader.`, "nodes");
    if (node.up && Math.abs(node.clock_ms) > CLOCK_MAX_MS) says(`The clock of node ${visible(node.name)} is off by ${span(Math.abs(node.clock_ms))}.`, "nodes");
  }
  if (health.last_backup_at && backupAge(health) > BACKUP_AGE_MAX_MS) out.push(el("li", { class: "bad" }, `The last complete backup is ${span(backupAge(health))} old. Check the backup job.`));
  const leaderless = cluster.groups.filter(group => !group.leader).map(group => group.id);
  if (leaderless.length) says(`No leader in Raft group${leaderless.length > 1 ? "s" : ""} ${leaderless.join(", ")}.`, "nodes");
  for (const quota of quotas?.filter(one => quotaShare(one) >= 1).slice(0, 5) ?? []) says(`The quota for "${visible(quota.prefix)}" is used up. Writes that add data under this prefix are rejected.`, "limits");
  for (const quota of quotas?.filter(one => waitingShare(one) >= 1).slice(0, 5) ?? []) says(`The outbox allowance of "${visible(quota.prefix)}" is used up. Publishes to the topics with the largest outboxes are rejected.`, "limits");
  if (stats?.dead) says(`${counted(stats.dead, "message is", "messages are")} in dead-letter queues.`, "topics?sort=dead");
  return out;
}

/* Of what the token may see. */
async function figures(queue, cache, waits) {
  const [queues, caches] = await Promise.all([queue && sampleWithHistory("queue", {}, queue), cache && sampleWithHistory("cache", {}, cache)]);
  return [facts([...queue ? [["Ready messages", count(queue.ready)], ["In flight", count(queue.in_flight)], ["Delayed", count(queue.delayed)], ["Dead letters", worry(queue.dead)]] : [],
    queue?.outbox > 0 && ["In the relay", link(count(queue.outbox), "subscriptions")],
    waits && ["Lock waits", count(waits.edges.length)], ...cache ? [["Cache entries", count(cache.entries)], ["Cache size", bytes(cache.bytes)]] : []]),
  el("div", { class: "plots" }, queues && queuePlots(queues), caches && cachePlots(caches))];
}

async function overviewView() {
  /* In this order: /cluster asks for the login that /health needs for its details. */
  const cluster = await get("/cluster"), health = await get("/health"), failures = new Set();
  /* Statistics that fail must not hide the problems that explain the failure. */
  const stats = path => ifAllowed(orElse(call(path), () => null)).catch(error => {
    if (!(error.status >= 500)) throw error;
    failures.add(error.message);
    return null;
  });
  const parts = hasQuorum(health) && !health.missing_shards?.length ? await Promise.all(["/queue/stats", "/cache/stats", "/lock/graph"].map(stats)) : null;
  const quotas = parts && (await jobCall("/quota/list", { limit: 1000 }))?.quotas;
  const stuck = parts && failures.size === 0 && await stuckWork();
  /* A token that is limited to some topics gets no totals. */
  const totals = parts && failures.size === 0 && (parts[0] ?? { dead: (await largestTopics()).reduce((sum, one) => sum + (isDeadName(one.topic) ? 0 : one.dead), 0) });
  const allClear = stuck ? "No problems detected on the nodes." : "No problems detected.";
  const found = [...problems(health, cluster, totals || parts?.[0], quotas), ...[...failures].map(text => el("li", { class: "bad" }, "Statistics are unavailable: " + visible(text)))];
  return [el("h1", null, "Overview"), found.length ? el("ul", { class: "problems", role: "alert" }, found) : el("p", { class: "good" }, allClear),
    el("div", null, stuck), parts && await figures(...parts), lastBackup(health)];
}
