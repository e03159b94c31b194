/* Topics: the list, and one of them. */

const PAGE = 25;
const topicSeries = new Map(); /* by name, of those that are shown */

function topicSample(topic, stats) {
  const series = topicSeries.get(topic) ?? new Series();
  topicSeries.delete(topic);
  topicSeries.set(topic, series); /* the longest unseen goes first */
  if (topicSeries.size > 200) topicSeries.delete(topicSeries.keys().next().value);
  series.add(Date.now(), stats);
  return series;
}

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

async function topicsView({ query }) {
  listState("topics", topicList, query);
  const found = await orElse(findAllowed(topicList), () => listTopics(topicList));
  const rows = found.topics.map(stats => {
    const { topic } = stats, series = topicSample(topic, stats);
    return [[link(name(topic), "topics", topic), stats.paused && el("span", { class: "tag" }, "paused")], count(stats.ready), count(stats.in_flight), count(stats.delayed),
      worry(stats.dead), perSecond(series.rate("published")), perSecond(series.rate("acked")), bytes(stats.bytes)];
  });
  const column = (text, sort, more) => ({ text, n: 1, ...!found.isPlain && { sort }, ...more });
  return [el("h1", null, "Topics"),
    el("div", { class: "bar" }, searchBox(topicList, "Search topics", found.isPlain ? "Filter by name prefix" : "Search by name"),
      button("Publish …", () => publish("")), button("Export CSV", exportTopics, { title: "Download all matching topics" })),
    table([{ text: "Topic", ...!found.isPlain && { sort: "name" } }, column("Ready", "ready"), column("In flight", "in_flight"), column("Delayed", "delayed", { wide: 1 }), column("Dead letters", "dead"),
      { text: "Publish rate", n: 1, wide: 1 }, { text: "Ack rate", n: 1, wide: 1 }, column("Size", "bytes", { wide: 1 })], rows,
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

const viewed = { topic: null, isDead: false, stack: [""], selected: new Set() };

async function publish(topic) {
  const isJson = text => { try { parseJson(text); } catch (error) { return "Invalid JSON: " + error.message; } };
  const answer = await ask({ title: "Publish a message", verb: "Publish",
    fields: [{ name: "topic", label: "Topic", value: topic, required: true, max: 512 }, { name: "data", label: "Payload (JSON)", rows: 8, value: "{}", check: isJson, isFirst: topic !== "" }] });
  if (answer) await act("publish the message", () => post("/queue/publish", `{"topic":${JSON.stringify(answer.topic)},"data":${answer.data}}`), "Message published.");
}

const settings = [["visibility_ms", "Visibility timeout (ms)"], ["deliveries_max", "Maximum deliveries before dead-lettering"], ["retry_ms", "Initial retry delay (ms)"],
  ["retry_max_ms", "Maximum retry delay (ms)"], ["dedup_ms", "Deduplication window for publish IDs (ms)"], ["ttl_ms", "Message TTL (ms, 0 = no expiry)"], ["messages_max", "Maximum messages (0 = unlimited)"], ["bytes_max", "Maximum size (bytes, 0 = unlimited)"],
  ["keep_ms", "Job history retention (ms, 0 = off)"]];

async function configure(topic, info) {
  const answer = await ask({ title: "Topic settings", verb: "Save",
    fields: settings.map(([key, label]) => ({ name: key, label, value: info[key] ?? 0, type: "number", required: true })) });
  if (!answer) return;
  const changed = Object.fromEntries(settings.map(([key]) => [key, Number(answer[key])]).filter(([key, value]) => value !== (info[key] ?? 0)));
  if (Object.keys(changed).length) await act("save the settings", () => call("/queue/configure", { topic, ...changed }), "Settings saved.");
}

async function purge(topic, info, isDead) {
  const number = isDead ? info.dead : info.ready + info.in_flight + info.delayed;
  const noun = isDead ? "dead letter" : "message";
  if (await ask({ title: `Purge all ${noun}s?`, verb: "Purge " + counted(number, noun), isDanger: true,
    text: `This permanently deletes ${counted(number, noun)} from "${visible(topic)}".` + (isDead ? "" : " Consumers can no longer acknowledge the messages in flight.") }))
    await act(`purge the ${noun}s`, async () => `Purged ${counted((await call("/queue/purge", { topic, dead: isDead })).count, noun)}.`);
}

/* A thousand a call; no more than there were, or letters that die again would go round for ever. */
async function redrive(topic, info, isElsewhere) {
  const to = isElsewhere ? await ask({ title: "Move all dead letters", verb: "Move " + counted(info.dead, "message"), fields: [{ name: "to", label: "Destination topic (must have the same {tag} in its name)", required: true, max: 512 }] }) : {};
  if (to) await act("redrive the dead letters", async () => {
    let done = 0;
    while (done < info.dead) {
      const { count: moved } = await call("/queue/redrive", { topic, limit: Math.min(info.dead - done, 1000), ...to });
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

async function topicView({ parts: [topic, tab] }) {
  const isDead = tab === "dead";
  if (viewed.topic !== topic || viewed.isDead !== isDead) Object.assign(viewed, { topic, isDead, stack: [""] }).selected.clear();
  const [info, stats] = await Promise.all([call("/queue/info", { topic }), call("/queue/stats", { topic })]);
  const series = topicSample(topic, stats), toggle = info.paused ? "resume" : "pause";
  const has = !isDeadName(topic);
  return [el("h1", null, link("Topics", "topics"), " / ", name(topic), info.paused && el("span", { class: "tag" }, "paused")),
    facts([["Ready", count(info.ready)], ["In flight", count(info.in_flight)], ["Delayed", count(info.delayed)], has && ["Dead letters", worry(info.dead)],
      ["Publish rate", perSecond(series.rate("published"))], ["Ack rate", perSecond(series.rate("acked"))], ["Failure rate", perSecond(series.rate("failed"))], ["Size", bytes(info.bytes)]]),
    el("div", { class: "bar" }, button("Publish …", () => publish(topic)), button(info.paused ? "Resume" : "Pause", () => act(toggle + " the topic", () => call("/queue/" + toggle, { topic }), `Topic ${toggle}d.`)),
      button("Settings …", () => configure(topic, info)), button("Purge …", () => purge(topic, info, false), { class: "danger" }), button("Delete topic …", () => drop(topic, info), { class: "danger" })),
    el("div", { class: "plots" }, plot("Queue depth", [{ text: "ready", points: series.values("ready") }, { text: "in flight", points: series.values("in_flight") }, has && { text: "dead letters", points: series.values("dead") }].filter(Boolean)),
      plot("Messages per second", [{ text: "published", points: series.rates("published") }, { text: "acked", points: series.rates("acked") }, { text: "failed", points: series.rates("failed") }])),
    has && el("nav", { class: "tabs", "aria-label": "Messages" }, [["", "Messages", info.ready + info.in_flight + info.delayed], ["dead", "Dead letters", info.dead]].map(([key, text, number]) => {
      const to = link(`${text} (${count(number)})`, "topics", topic, ...key ? [key] : []);
      if (key === (tab ?? "")) to.setAttribute("aria-current", "page");
      return to;
    })),
    isDead && info.dead > 0 && el("div", { class: "bar" }, button("Redrive all", () => redrive(topic, info), { class: "main", title: "Return all dead letters to the topic" }), button("Move all …", () => redrive(topic, info, true)), button("Purge dead letters …", () => purge(topic, info, true), { class: "danger" })),
    await messagesPart(topic, isDead)];
}
