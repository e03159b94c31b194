/* Quotas with their usage, the holders of memory, and the activity of rate limiters. */

const quotaList = { search: "", stack: [""] };

/* Without `old`, it creates a quota. */
const editQuota = old => ask({ title: old ? `Edit the quota for "${visible(old.prefix)}"` : "Set a quota", verb: "Save", success: "Quota saved.",
  text: "A quota limits the topics, caches and locks whose names start with its prefix.",
  fields: [!old && { name: "prefix", label: "Name prefix", required: true, max: 512 },
    { name: "bytes_max", label: "Maximum size (bytes, 0 = unlimited)", type: "number", value: old?.bytes_max ?? 0, required: true },
    { name: "objects_max", label: "Maximum objects (0 = unlimited)", type: "number", value: old?.objects_max ?? 0, required: true }],
  submit: form => call("/quota/set", { prefix: old?.prefix ?? form.prefix, bytes_max: Number(form.bytes_max), objects_max: Number(form.objects_max) }) });

async function deleteQuota(prefix) {
  if (await ask({ title: "Delete this quota?", verb: "Delete the quota", isDanger: true, text: `Names that start with "${visible(prefix)}" will no longer be limited by it. No data is deleted.` }))
    await act("delete the quota", () => call("/quota/delete", { prefix }), "Quota deleted.");
}

const quotaShare = quota => Math.max(quota.bytes_max && quota.bytes / quota.bytes_max, quota.objects_max && quota.objects / quota.objects_max);
const waitingShare = quota => quotaShare({ ...quota, bytes: quota.waiting_bytes ?? 0, objects: quota.waiting_objects ?? 0 });
const usage = (used, max, format) => max ? [meter(used / max, used >= max), el("small", null, `${format(used)} of ${format(max)}`)] : [format(used), el("small", null, "unlimited")];

const waiting = quota => quota.waiting_objects ? [waitingShare(quota) > 0 && meter(waitingShare(quota), waitingShare(quota) >= 1), el("small", null, `${counted(quota.waiting_objects, "message", "messages")}, ${bytes(quota.waiting_bytes)}`)] : "0";

const HOLDINGS = { messages: "Messages", caches: "Cache entries", locks: "Locks", publish_ids: "Publish IDs", jobs: "Job records", watermarks: "Watermarks", fences: "Fencing tokens",
  settings: "Settings", sessions: "Sessions", keyed_responses: "Idempotency-Key responses", responses: "Stored responses" };

function memoryPart(lines) {
  const holder = line => line.prefix ? ["Prefix ", name(line.prefix)] : line.token ? ["Token ", name(line.token)] : "Other";
  const kinds = line => Object.keys(HOLDINGS).filter(kind => line[kind]).sort((a, b) => line[b] - line[a]).map(kind => `${HOLDINGS[kind]} ${bytes(line[kind])}`).join(", ");
  return [el("h2", null, "Memory by holder"), el("p", { class: "muted" }, "This is the data in the memory of this node. Data in Redis is not included."),
    table([{ text: "Holder" }, { text: "Size", n: true }, { text: "Kinds" }],
      [...lines].sort((a, b) => b.bytes - a.bytes).map(line => [holder(line), bytes(line.bytes), kinds(line)]), { label: "Memory by holder" })];
}

async function quotasPart() {
  const found = await ifAllowed(call("/quota/list", page(quotaList))), quotas = found?.quotas ?? [];
  return [el("h2", null, "Quotas"), el("div", { class: "bar" }, searchBox(quotaList, "Search quotas", "Filter by prefix"), button("New quota …", () => editQuota())),
    table([{ text: "Prefix" }, { text: "Size" }, { text: "Objects" }, { text: "Waiting in outboxes", wide: 1 }, { text: "" }],
      quotas.map(one => [name(one.prefix), usage(one.bytes, one.bytes_max, bytes), usage(one.objects, one.objects_max, count), waiting(one), actions(button("Edit …", () => editQuota(one)), button("Delete …", () => deleteQuota(one.prefix), { class: "danger" }))]),
      { label: "Quotas", empty: !found ? "Your token does not have permission to list these quotas." : quotaList.search ? "No quotas match this prefix." : "No quotas." }),
    pager(quotaList, found?.after, quotas.length), found?.memory && memoryPart(found.memory)];
}

async function limitersPart() {
  const heading = el("h2", null, "Rate limiters"), text = await optional(fetchText("/metrics"));
  if (text === null) return [heading, el("p", { class: "muted" }, "Your token needs the cluster.metrics permission to see rate limiter activity.")];
  const [allowed, denied, active] = ["rukun_limit_allowed_total", "rukun_limit_denied_total", "rukun_limiters"].map(metric => metricValue(text, metric));
  const series = sample("limiters", { allowed, denied });
  return [heading, el("p", { class: "muted" }, "These are the limiters that this node decides, as the leader of their Raft groups. The other nodes show their own."),
    facts([["Active limiters", count(active)], ["Allowed", count(allowed)], ["Denied", count(denied)]]),
    el("div", { class: "plots" }, plot("Decisions per second", ["allowed", "denied"].map(key => ({ text: key, points: series.rates(key) }))))];
}

async function limitsView({ query }) {
  const heading = el("h1", null, "Limits");
  listState("limits", quotaList, query);
  return [heading, await Promise.all([quotasPart(), limitersPart()])];
}
