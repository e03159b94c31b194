/* What is wrong now, and how much is going on. */

/* /health reports only its status to a request without a token. */
const hasQuorum = health => health.quorum ?? health.status === "ok";

const backupAge = health => Math.max(0, health.clock_at - health.last_backup_at);

/* The field is absent with the Redis engine, and for a request without a token. */
function lastBackup(health) {
  if (health.last_backup_at === undefined) return null;
  return el("p", null, health.last_backup_at ? `Last backup: ${span(backupAge(health))} ago.` : "No backup is recorded.");
}

const CHECK_PAGES = { quotas: "limits", jobsets: "jobsets", abandoned_jobsets: "jobsets",
  dead_letters: "topics?sort=dead", outboxes: "subscriptions", backlogs: "topics",
  workers: "topics", tenant_limits: "topics", schedules: "schedules", locks: "locks",
  caches: "caches" };

function findingLink({ check, topic, cache, lock, schedule, token }) {
  if (token) return null;
  if (topic && CHECK_PAGES[check] !== "jobsets") return link("View", "topics", topic);
  if (cache) return link("View", "caches", cache);
  if (lock) return link("View", "locks", lock);
  const href = schedule ? listAddress("schedules", { search: schedule })
    : "#/" + (CHECK_PAGES[check] ?? "nodes");
  return el("a", { href }, "View");
}

const asSentence = text => visible(text[0].toUpperCase() + text.slice(1)) + ".";

const findingItem = finding => el("li", null,
  el("span", { class: finding.level === "wrong" ? "bad" : null }, asSentence(finding.what)), " ",
  findingLink(finding),
  el("div", { class: "muted" }, visible(finding.advice), " ",
    finding.command && el("code", null, visible(finding.command))));

const noticeBox = (title, items) => items.length > 0 &&
  el("section", { class: "stuck", "aria-label": title },
    el("h2", null, title), el("ul", null, items));

function diagnosisView({ node, findings, unchecked }, cluster) {
  const errors = findings.filter(one => one.level === "wrong");
  return el("div", { id: "diagnosis" },
    findings.length + unchecked.length === 0 && el("p", { class: "good" }, "No problems detected."),
    errors.length > 0 && el("ul", { class: "problems", role: "alert" }, errors.map(findingItem)),
    noticeBox("Warnings", findings.filter(one => one.level !== "wrong").map(findingItem)),
    noticeBox("Not checked", unchecked.map(one => el("li", null, asSentence(one.what)))),
    node && cluster.nodes.length > 1 && el("p", { class: "muted" },
      `Files, certificates and connections were checked on node ${visible(node)} only. `,
      "rukun doctor checks them on every node."));
}

/* During an upgrade, a load balancer may choose a node without this endpoint. */
const getDiagnosis = () => get("/diagnosis").catch(error => {
  if (!(error instanceof Refused) || error.status === 401) throw error;
  return { findings: [], unchecked: [{ what: "the node sent no diagnosis: " + error.message }] };
});

/* Of what the token may see. */
async function figures([queue, cache, waits], deadLetters) {
  const [queues, caches] = await Promise.all([queue && sampleWithHistory("queue", {}, queue), cache && sampleWithHistory("cache", {}, cache)]);
  return [facts([...queue ? [["Ready messages", count(queue.ready)], ["In flight", count(queue.in_flight)], ["Delayed", count(queue.delayed)], ["Dead letters", worry(deadLetters ?? queue.dead)]] : [],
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
  const isServing = hasQuorum(health) && !health.missing_shards?.length;
  const parts = isServing && await Promise.all(["/queue/stats", "/cache/stats", "/lock/graph"].map(stats));
  /* Not in parallel, because a scan can use up the token's rate limit. */
  const diagnosis = await getDiagnosis();
  for (const text of failures) diagnosis.unchecked.push({ what: "statistics: " + text });
  return [el("h1", null, "Overview"), diagnosisView(diagnosis, cluster),
    parts && await figures(parts, diagnosis.dead_letters), lastBackup(health)];
}
