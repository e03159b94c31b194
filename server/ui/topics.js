/* Topics: the list, and one of them. */

const PAGE = 25;

const perSecond = rate => rate === undefined ? "…" : count(rate) + "/s";
const worry = (number, isBad = number > 0) => el("span", { class: isBad ? "bad" : null }, count(number));
/* Dead letters stand in a topic of their own. */
const DEAD = "/dead";
const isDeadName = topic => topic.endsWith(DEAD);

/* What is looked for stands in the address, so that it can be sent to somebody. */
const topicList = { search: "", sort: "name", stack: [""] };
const sorts = ["ready", "in_flight", "delayed", "dead", "bytes"];

function listAddress(area, state) {
  const query = new URLSearchParams({ ...state.search && { search: state.search }, ...state.sort && state.sort !== "name" && { sort: state.sort } });
  return `#/${area}` + (query.size ? "?" + query : "");
}

function listState(area, state, query) {
  const search = query.get("search") ?? "", sort = sorts.includes(query.get("sort")) ? query.get("sort") : "name";
  if (search !== state.search || (state.sort && sort !== state.sort)) Object.assign(state, { search, stack: [""], ...state.sort && { sort } });
  state.change = more => {
    Object.assign(state, { stack: [""] }, more);
    history.replaceState(null, "", listAddress(area, state));
    refresh();
  };
}

let typing = 0;
function searchBox(state, label, hint) {
  const typed = event => {
    clearTimeout(typing);
    typing = setTimeout(() => state.change({ search: event.target.value }), 150);
  };
  const box = el("input", { type: "search", id: "search", "aria-label": label, placeholder: hint, title: "Keyboard shortcut: /", oninput: typed, autocomplete: "off", spellcheck: "false", maxlength: 512 });
  box.value = state.search;
  return box;
}

/* before: what stands before "shown", as the number of all that were found. */
function pager(state, after, shown, before = "") {
  const go = to => () => { state.stack = to; refresh(); };
  return el("nav", { class: "pager", "aria-label": "Pagination" },
    button("‹ Previous", go(state.stack.slice(0, -1)), { disabled: state.stack.length < 2 }),
    el("span", { class: "muted" }, `Page ${state.stack.length} · ${before}${shown} shown`),
    button("Next ›", go([...state.stack, after]), { disabled: !after }));
}

const page = (state, more) => ({ limit: PAGE, ...more, ...state.search && { prefix: state.search }, ...state.stack.at(-1) && { after: state.stack.at(-1) } });

/* A search in steps: each call looks at a part of what there is. `enough` ends it early. */
async function steps(path, body, take, enough = () => false) {
  const isLate = lateness();
  let after = body.after;
  do {
    const found = await call(path, { ...body, after });
    if (isLate()) throw new Error("superseded by a newer search");
    take(found);
    after = found.after;
  } while (after !== undefined && !enough());
  return after;
}

/* The best of all topics that match, however many there are. */
async function findTopics({ search, sort, stack }, limit = PAGE) {
  let topics = [], matched = 0;
  await steps("/queue/find", { limit, sort, ...search && { contains: search }, ...stack.at(-1) && { below: stack.at(-1) } }, found => {
    topics = [...topics, ...found.topics].sort((a, b) => (sort === "name" ? 0 : b[sort] - a[sort]) || compareNames(a.topic, b.topic)).slice(0, limit);
    matched += found.matched;
  });
  return { topics, matched: sort === "name" ? undefined : matched, after: topics.length === limit ? topics.at(-1).below : undefined };
}

/* For who may not search, and where the state lies in Redis: by names only. */
async function listTopics(state) {
  const found = await call("/queue/list", page(state));
  return { after: found.after, isPlain: true, topics: await Promise.all(found.topics.map(async ({ topic }) => ({ ...await call("/queue/stats", { topic }), topic }))) };
}

const orElse = (work, other) => unless("unsupported", work, other);

/* Who may see some names only gets those. */
const findAllowed = state => ifAllowed(findTopics(state), () => ifAllowed(listTopics(state), () => ({ topics: [], isPlain: true, isHidden: true })));

/* Whether each listed topic is a dead_topic, as {is, at}. Finding out reads a message, which may be
 * large, so a result is kept for a while. */
let deadTopics = new Map();
const DEAD_TOPIC_TTL_MS = 30000;

/* The waiting messages of a dead_topic count as dead letters, as in the diagnosis. */
async function countDeadTopics(topics) {
  const look = async ({ topic }) => {
    const known = deadTopics.get(topic), at = performance.now();
    return [topic, at - known?.at < DEAD_TOPIC_TTL_MS ? known : { is: await startsWithDeadLetter(topic), at }];
  };
  deadTopics = new Map(await Promise.all(topics.filter(one => one.ready > 0 && !isDeadName(one.topic)).map(look)));
  return topics.map(one => deadTopics.get(one.topic)?.is
    ? { ...one, ready: 0, delayed: 0, dead: one.dead + one.ready + one.delayed } : one);
}

async function topicsView({ query }) {
  listState("topics", topicList, query);
  const found = await orElse(findAllowed(topicList), () => listTopics(topicList));
  /* A search does not report the age of messages, but the ranking of the largest topics does. */
  const largest = found.isPlain ? null : await optional(call("/queue/top", { limit: 200 }));
  const ages = new Map(largest ? largest.topics.map(one => [one.topic, one.oldest_ms])
    : await Promise.all(found.topics.filter(one => one.ready > 0).map(async ({ topic }) => [topic, await oldestReady(topic)])));
  const hasUsage = found.topics.some(one => one.disk_bytes !== undefined);
  const rows = (await countDeadTopics(found.topics)).map(stats => {
    const { topic } = stats, series = sample("list:" + topic, stats);
    return [[link(name(topic), "topics", topic), stats.paused && el("span", { class: "tag" }, "paused")], count(stats.ready), count(stats.in_flight), count(stats.delayed),
      worry(stats.dead), ages.get(topic) ? span(ages.get(topic)) : "–", perSecond(series.rate("published")), perSecond(series.rate("acked")), bytes(stats.bytes),
      ...hasUsage ? [bytes(stats.memory_bytes), bytes(stats.disk_bytes)] : []];
  });
  const column = (text, sort, more) => ({ text, n: 1, ...!found.isPlain && { sort }, ...more });
  return [el("h1", null, "Topics"),
    el("div", { class: "bar" }, searchBox(topicList, "Search topics", found.isPlain ? "Filter by name prefix" : "Search by name"),
      button("Publish …", () => publish("")), button("Export CSV", exportTopics, { title: "Download all matching topics" }), link("Subscriptions", "subscriptions")),
    table([{ text: "Topic", ...!found.isPlain && { sort: "name" } }, column("Ready", "ready"), column("In flight", "in_flight"), column("Delayed", "delayed", { wide: 1 }), column("Dead letters", "dead"),
      { text: "Oldest ready", n: 1, wide: 1 }, { text: "Publish rate", n: 1, wide: 1 }, { text: "Ack rate", n: 1, wide: 1 }, column("Size", "bytes", { wide: 1 }),
      ...hasUsage ? [{ text: "In memory", n: 1, wide: 1 }, { text: "Only on disk", n: 1, wide: 1 }] : []], rows,
    { label: "Topics", order: topicList.sort, sortBy: sort => topicList.change({ sort }), empty: found.isHidden ? byPrefix : topicList.search ? "No topics match this search." : "No topics yet. Publishing a message creates its topic." }),
    pager(topicList, found.after, rows.length, found.matched === undefined ? "" : `${count(found.matched)} found, `)];
}

const exportTopics = () => act("export the topics", async () => {
  const columns = ["topic", "ready", "in_flight", "delayed", "dead", "bytes", "published", "acked", "failed", "paused"], rows = [];
  const state = { ...topicList, stack: [""] };
  for (let found = {}; !rows.length || found.after; state.stack = [found.after]) {
    found = await orElse(ifAllowed(findTopics(state, 200), () => listTopics(state)), () => listTopics(state));
    rows.push(...found.topics.map(topic => columns.map(key => topic[key])));
    if (!found.topics.length) break;
  }
  save("topics.csv", "text/csv", csvFile(columns, rows));
  return `Exported ${counted(rows.length, "topic")}.`;
});

/* --- one topic */

const viewed = { topic: null, isDead: false, state: "", selector: null, stack: [""], selected: new Set() };

async function publish(topic) {
  await ask({ title: "Publish a message", verb: "Publish", success: "Message published.",
    fields: [{ name: "topic", label: "Topic", value: topic, required: true, max: 512 }, { name: "data", label: "Payload (JSON)", rows: 8, value: "{}", check: checkJson, isFirst: topic !== "" },
      { name: "headers", label: "Headers (JSON, optional)", rows: 2, check: optionalJson }, { name: "tenant", label: "Tenant (optional)", max: 512 }],
    submit: form => post("/queue/publish", jsonWith({ topic: form.topic, tenant: form.tenant || undefined }, { data: form.data, headers: form.headers })) });
}

const deliveryLimits = info => [
  info.in_flight_max && `${count(info.in_flight_max)} in flight`,
  info.rate_max && `${count(info.rate_max)} ${perPeriod(info.rate_period_ms)}`,
  info.tenant_in_flight_max && `${count(info.tenant_in_flight_max)} in flight per tenant`,
  info.tenant_rate_max && `${count(info.tenant_rate_max)} ${perPeriod(info.tenant_rate_period_ms)} per tenant`,
].filter(Boolean);

function configure(topic, info) {
  const numbers = topicSettings.map(({ name, label }) => ({ name, label, value: info[name] ?? (info.isAbsent ? "" : name.endsWith("period_ms") ? 1000 : 0), type: "number", required: !info.isAbsent }));
  const fields = [...numbers, ...!isDeadName(topic) ? [{ name: "dead_topic", label: "Dead-letter topic", value: info.dead_topic ?? "", placeholder: topic + DEAD, max: 512 }] : []];
  const submit = async form => {
    const changed = fields.filter(field => form[field.name] !== String(field.value)).map(field => [field.name, field.type ? Number(form[field.name]) : form[field.name]]);
    if (changed.length) await call("/queue/configure", { topic, ...Object.fromEntries(changed) }).catch(error => { throw new Error("Could not save the settings: " + error.message); });
  };
  return ask({ title: "Topic settings", verb: "Save", fields, submit, success: "Settings saved." });
}

async function purge(topic, info, isDead) {
  const number = isDead ? info.dead : info.ready + info.in_flight + info.delayed;
  const noun = isDead ? "dead letter" : "message";
  if (await ask({ title: `Purge all ${noun}s?`, verb: "Purge " + counted(number, noun), isDanger: true,
    text: `This permanently deletes ${counted(number, noun)} from "${visible(topic)}".` + (isDead ? "" : " Consumers can no longer acknowledge the messages in flight.") }))
    await act(`purge the ${noun}s`, async () => `Purged ${counted((await call("/queue/purge", { topic, dead: isDead })).count, noun)}.`);
}

/* A thousand a call; no more than there were, or letters that die again would go round for ever. */
async function redrive(topic, total, isElsewhere) {
  const to = isElsewhere ? await ask({ title: "Move all dead letters", verb: "Move", fields: [{ name: "to", label: "Destination topic", required: true, max: 512 }] }) : {};
  if (to) await act("redrive the dead letters", async () => {
    let done = 0;
    while (done < total) {
      const { count: moved } = await call("/queue/redrive", { topic, limit: Math.min(total - done, 1000), ...to });
      if (!moved) break;
      done += moved;
    }
    return `Requeued ${counted(done, "message")}.`;
  });
}

async function drop(topic, info) {
  const number = info.ready + info.in_flight + info.delayed + info.dead;
  const answer = await ask({ title: "Delete this topic?", verb: "Delete", isDanger: true, text: `This permanently deletes "${visible(topic)}", its settings and ${counted(number, "message")}.`,
    fields: number ? [{ name: "sure", label: `Type ${number} to confirm`, check: text => text.trim() === String(number) ? null : `Type ${number} to delete the topic.` }] : [] });
  if (answer && await act("delete the topic", () => call("/queue/drop", { topic }), "Topic deleted.")) location.hash = "#/topics";
}

/* A topic exists only while it has messages or settings, but it can have consumers and subscriptions before that. */
const ABSENT = { isAbsent: true, ready: 0, in_flight: 0, delayed: 0, dead: 0, bytes: 0 };

async function oldestReady(topic) {
  const first = (await optional(call("/queue/table", { prefix: topic, limit: 1 })))?.topics[0];
  return first?.topic === topic ? first.oldest_ms : undefined;
}

/* The topic's bytes in memory and on disk, with its dead letters. Only the embedded engine reports them. */
async function topicUsage(topic) {
  const first = (await optional(call("/queue/find", { prefix: topic, limit: 1 })))?.topics[0];
  return first?.topic === topic && first.disk_bytes !== undefined ? first : undefined;
}

const usageFacts = usage => [["In memory", bytes(usage.memory_bytes)],
  usage.disk_messages > 0 && ["Only on disk", [bytes(usage.disk_bytes),
    el("small", null, counted(usage.disk_messages, "message"))]]];

/* Whether the first message is the dead letter of another topic. */
async function startsWithDeadLetter(topic) {
  const found = await jobCall("/queue/peek", { topic, limit: 1 });
  return Boolean(found?.messages.some(sourceOf));
}

/* A count of 0 would mislead if the dead letters are ordinary messages of this or another topic. */
const showsDeadCount = info => info.dead > 0 || (!info.dead_topic && !info.isDeadTopic);

function topicFacts(topic, info, stats, { consumers, oldestMs, blocked }) {
  const limits = deliveryLimits(info);
  return [facts([["Ready", count(info.ready)], ["In flight", count(info.in_flight)], ["Delayed", count(info.delayed)],
    !isDeadName(topic) && showsDeadCount(info) && ["Dead letters", worry(info.dead)],
    oldestMs !== undefined && ["Oldest ready", span(oldestMs)], consumers && ["Consumers", count(consumers.length)],
    info.outbox > 0 && ["In the relay", count(info.outbox)], stats?.unrouted > 0 && ["Matched no subscription", count(stats.unrouted)]]),
  el("p", { class: "muted" }, blockageHint(info, blocked || undefined), info.isAbsent && "This topic has no messages or settings. ",
    info.isDeadTopic && "Dead letters from other topics are listed under Messages. ",
    info.subscriptions > 0 && `New messages go to ${counted(info.subscriptions, "subscriber")}. `,
    limits.length > 0 && `Delivery is limited to ${limits.join(", ")}. `, info.dead_topic && ["Dead letters go to ", topicLink(info.dead_topic), "."])];
}

function topicActivity(topic, info, stats, { series, usage }) {
  const rate = (text, key) => series && [text, perSecond(series.rate(key))];
  return el("section", null, el("h2", null, "Activity"),
    facts([rate("Publish rate", "published"), rate("Ack rate", "acked"), rate("Failure rate", "failed"),
      ["Size", bytes(info.bytes)], ...usage ? usageFacts(usage) : []]),
    usage && stats?.durability
      && el("p", { class: "muted" }, `Messages in memory are stored on disk too (${stats.durability}).`),
    el("div", { class: "plots" }, series && queuePlots(series, !isDeadName(topic) && showsDeadCount(info))));
}

const topicActions = (topic, info, toggle = info.paused ? "resume" : "pause") => el("div", { class: "bar" }, button("Publish …", () => publish(topic)),
  button(info.paused ? "Resume" : "Pause", () => act(toggle + " the topic", () => call("/queue/" + toggle, { topic }), `Topic ${toggle}d.`)),
  button("Settings …", () => configure(topic, info)), !isDeadName(topic) && button("Subscribe …", () => subscribe({ topic }, true)),
  !info.isAbsent && [button("Purge …", () => purge(topic, info, false), { class: "danger" }), button("Delete topic …", () => drop(topic, info), { class: "danger" })]);

function topicTabs(topic, info, current) {
  const tab = (text, ...path) => {
    const to = link(text, "topics", topic, ...path);
    if (viewed.selector && path[0] !== "finished") to.href = messagesAddress({ topic, isDead: path[0] === "dead", state: "", search: "", reason: "", isGrouped: false });
    if (path[0] === current) to.setAttribute("aria-current", "page");
    return to;
  };
  return el("nav", { class: "tabs", "aria-label": "Messages" },
    tab(`Messages (${count(backlogOf(info))})`),
    tab(showsDeadCount(info) ? `Dead letters (${count(info.dead)})` : "Dead letters", "dead"),
    (info.keep_ms > 0 || current === "finished") && tab("Finished", "finished"),
    button("Consumers and charts ↓", () => document.querySelector(".panels").scrollIntoView(), { class: "plain wide" }));
}

function jobsPart(topic, tab, info) {
  const denied = what => () => el("p", { class: "muted" }, `Your token does not have permission to ${what}.`);
  if (tab === "finished") return ifAllowed(finishedPart(topic, info), denied("list finished jobs (queue.finished)"));
  return !info.isAbsent && ifAllowed(messagesPart(topic, tab === "dead", info), denied("read the messages"));
}

async function topicView({ parts: [topic, tab], query }) {
  const isLate = lateness();
  if (!isLate()) selectMessages(topic, tab, query);
  const [info, stats] = await Promise.all([unless("not_found", call("/queue/info", { topic }), () => ABSENT), optional(call("/queue/stats", { topic }))]);
  if (info.ready > 0 && !isDeadName(topic)) info.isDeadTopic = await startsWithDeadLetter(topic);
  const [series, found, tenants, oldestMs, usage, routes, jobs] = await Promise.all([stats && sampleWithHistory("queue", { topic }, stats), jobCall("/queue/consumers", { topic }),
    findTenants(topic, info), info.ready > 0 ? oldestReady(topic) : undefined, topicUsage(topic), routesPart(topic, info),
    jobsPart(topic, tab, info)]);
  const heading = el("h1", null, link("Topics", "topics"), " / ", name(topic), pauseTag(info),
    info.sqs && el("span", { class: "tag" }, info.sqs === "fifo" ? "SQS FIFO queue" : "SQS queue"));
  /* Optional parts are wrapped, so that their appearance does not replace the elements after them. */
  return [el("div", { class: "tools" }, heading, !viewed.selector && topicActions(topic, info)),
    topicFacts(topic, info, stats, { consumers: found?.consumers, oldestMs, blocked: tenants.blocked }),
    el("div", null, !isDeadName(topic) && !info.isAbsent && topicTabs(topic, info, tab), jobs),
    el("div", { class: "panels" }, found && consumersPart(found.consumers, info)), tenantsPart(topic, info, tenants), el("div", null, routes),
    topicActivity(topic, info, stats, { series, usage })];
}
