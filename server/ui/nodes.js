/* Nodes, groups and their leaders. */

const levelText = (level, figure) => el("span", { class: level === "calm" ? null : "bad" }, figure ?? { calm: "OK", high: "nearly full", full: "full" }[level] ?? "–");
/* Wraps between the two amounts, never between a number and its unit. */
const amountOf = (part, total) => [el("span", { class: "nowrap" }, part), " ", el("span", { class: "nowrap" }, "of " + bytes(total))];
const memoryText = node => levelText(node.memory, node.memory_used && amountOf(bytes(node.memory_used), node.memory_bound));
const diskText = node => levelText(isDiskLow(node) ? "high" : node.disk, node.disk_size && amountOf(bytes(node.disk_free) + " free", node.disk_size));
/* Growth is refused with less than its bound; it goes on when twice as much is free. */
const isDiskLow = node => node.disk_size && node.disk_free < 4 * node.disk_bound;
/* Entries that it lacks; who leads nothing does not know. */
const BEHIND_MAX = 10000, CLOCK_MAX_MS = 2000;
const behindText = node => worry(node.behind, node.behind > BEHIND_MAX);
const clockText = node => node.clock_ms === undefined ? "–" : el("span", { class: Math.abs(node.clock_ms) > CLOCK_MAX_MS ? "bad" : null }, (node.clock_ms < 0 ? "−" : "") + span(Math.abs(node.clock_ms)));

const HEALTH_TEXTS = { empty: "data lost", one_way: "reachable one way only", outdated: "lost writes, catching up", stopping: "stopping", disk_hung: "disk hangs", paused: "not replicating", disk_low: "disk low", disk_slow: "disk slow", link_slow: "link slow", throttled: "throttled", behind: "catching up", partitioned: "partitioned" };
function stateOf(node) {
  const text = node.damaged ? "data corrupt" : HEALTH_TEXTS[node.health] ?? (node.up ? "" : "down");
  return text ? el("span", { class: "bad", title: node.problem }, text) : "up";
}

async function transfer(group, nodes, leader) {
  const others = nodes.filter(node => node.up && node.name !== leader && node.role === "voter");
  const list = el("datalist", { id: "others" }, others.map(node => el("option", { value: node.name })));
  document.body.append(list);
  const answer = await ask({ title: group === undefined ? "Transfer leadership of all Raft groups" : `Transfer leadership of Raft group ${group}`, verb: "Transfer", text: "Requests pause briefly during the transfer. No request is lost.",
    fields: [{ name: "to", label: "New leader", value: others[0]?.name, list: "others", required: true }] });
  list.remove();
  if (answer) await act("transfer leadership", () => call("/cluster/transfer", { ...group !== undefined && { group }, to: answer.to }), "Leadership transferred.");
}

/* Every node stores the same segments, so the sizes apply to each of them. */
function backlogPart({ backlog }, { engine }) {
  if (engine === "redis") return el("p", { class: "muted" }, "Messages are stored in Redis, so the backlog must fit in its memory.");
  return backlog && facts([...usageFacts(backlog), ["Segment files", count(backlog.segments)], ["Corrupt or missing (this node)", worry(backlog.segments_corrupt)]]);
}

async function nodesView() {
  const [cluster, raft] = await Promise.all([get("/cluster"), get("/raft/state")]), health = await get("/health");
  const led = new Map();
  for (const group of cluster.groups) led.set(group.leader, (led.get(group.leader) ?? 0) + 1);
  return [el("h1", null, "Nodes"),
    table([{ text: "Node" }, { text: "State" }, { text: "Memory" }, { text: "Disk" }, { text: "Groups led", n: 1, wide: 1 }, { text: "Lag (entries)", n: 1, wide: 1 }, { text: "Clock offset", n: 1, wide: 1 }, { text: "Role", wide: 1 }, { text: "HTTP", wide: 1 }, { text: "RPC", wide: 1 }],
      cluster.nodes.map(node => [[name(node.name), node.name === raft.node && el("span", { class: "tag" }, "this node")], stateOf(node), memoryText(node), diskText(node), count(led.get(node.name) ?? 0), behindText(node), clockText(node), node.role, node.http, node.rpc]), { label: "Nodes" }),
    el("h2", null, cluster.engine === "redis" ? "Backlog" : "Backlog on each node"), el("div", null, backlogPart(health, cluster)),
    el("h2", null, "Raft groups"),
    table([{ text: "Group" }, { text: "Leader" }, { text: "Unapplied entries (this node)", n: 1, wide: 1 }, { text: "Size", n: 1 }, { text: "Objects", n: 1, wide: 1 }, { text: "Term", n: 1, wide: 1 }, { text: "" }],
      raft.groups.map(group => [`${group.id} (${group.id ? "data" : "locks"})`, group.leader ? name(group.leader) : el("span", { class: "bad" }, "none"), worry(group.commit - group.applied, group.commit - group.applied > 1000),
        bytes(group.bytes), count(group.objects), count(group.term), button("Transfer …", () => transfer(group.id, cluster.nodes, group.leader), { title: "Transfer leadership to another node" })]), { label: "Raft groups" }),
    facts([["Cluster ID", el("code", null, cluster.cluster || "not bootstrapped yet")], ["Version", cluster.version], ["Engine", cluster.engine], ["Write durability", cluster.durability]])];
}
