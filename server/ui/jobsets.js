/* Job sets: their progress, their failed jobs, and the actions on them. */

/* The diagnosis uses the same limit. */
const ABANDONED_MS = 600000;
const jobSetList = { search: "", stack: [""] };
const failedJobList = { path: null, stack: [""] };
const pendingJobList = { path: null, stack: [""] };

const jobSetKey = set => ({ topic: set.topic, name: set.name });
const isStopped = set => set.state === "cancelled" || set.state === "expired";
const canRedrive = set => set.dead > 0 && !isStopped(set);
const canCancel = set => !isStopped(set) && (set.state !== "complete" || set.dead > 0);

const isAbandoned = set => set.idle_ms >= ABANDONED_MS;
const jobSetLink = (topic, setName) => link(name(setName), "jobsets", topic, setName);

function jobSetTag(set) {
  if (set.state === "complete" && set.dead > 0) return stateTag("failed");
  return stateTag(isAbandoned(set) ? "abandoned" : set.state);
}

/* Only a sealed set knows its total, and a stopped one ended its jobs by removing them. */
function jobSetProgress(set) {
  const ended = set.total - set.pending;
  if (isStopped(set))
    return `${count(set.done)} of ${count(set.total)} done, then ${set.state}`;
  if (set.state === "open")
    return ["Not sealed", el("small", null, `${count(ended)} of ${count(set.total)} ended so far`)];
  return [meter(set.total > 0 ? ended / set.total : 1, set.dead > 0),
    el("small", null, `${count(ended)} of ${count(set.total)} ended`)];
}

/* `waiting_for` stays while the job runs again, and then its state is not "delayed". */
const isWaiting = message => message.state === "delayed" && Boolean(message.waiting_for);
const messageTag = message => stateTag(isWaiting(message) ? "waiting" : message.state);
const awaitedLink = ({ waiting_for: set }) => jobSetLink(set.topic, set.name);

/* Returns a function that gives the set of a waiting message, or null if it cannot be read. */
async function awaitedSets(messages) {
  const keyOf = message => JSON.stringify(jobSetKey(message.waiting_for));
  const keys = new Set(messages.filter(isWaiting).map(keyOf));
  const sets = new Map(await Promise.all([...keys].map(async key =>
    [key, await optional(call("/jobset/info", JSON.parse(key)))])));
  return message => isWaiting(message) ? sets.get(keyOf(message)) : null;
}

const awaitedProgress = set => set && [jobSetProgress(set),
  set.dead > 0 && el("small", { class: "bad" }, counted(set.dead, "failed job"))];

async function redriveByIds(topic, ids) {
  let moved = 0;
  for (let more = ids.length > 0; more;) {
    const result = await unless("not_found", call("/queue/redrive", { topic, ids }));
    moved += result?.count ?? 0;
    more = result?.more && result.count > 0;
  }
  return moved;
}

/* The cursor only advances, so a job that fails again is not redriven twice. */
const redriveJobSet = set => act("redrive the failed jobs", async () => {
  const deadTopic = (await optional(call("/queue/info", { topic: set.topic })))?.dead_topic;
  let moved = 0, after;
  do {
    const found = await call("/jobset/results",
      { ...jobSetKey(set), state: "dead", limit: 1000, after });
    const ids = found.results.map(job => job.id);
    for (const topic of deadTopic ? [deadTopic, set.topic] : [set.topic])
      moved += await redriveByIds(topic, ids);
    after = found.after;
  } while (after);
  return `Requeued ${count(moved)} of ${counted(set.dead, "failed job")}.`;
});

async function cancelJobSet(set) {
  const isSure = await ask({ title: "Cancel this job set?", verb: "Remove the pending jobs",
    isDanger: true, text: `This removes ${counted(set.pending, "pending job")} of `
      + `"${visible(set.name)}". The set will publish no further step except on_abort.` });
  if (isSure)
    await act("cancel the set", () => call("/jobset/cancel", jobSetKey(set)), "Job set cancelled.");
}

const jobSetButtons = set => [
  canRedrive(set) && button("Redrive failed jobs", () => redriveJobSet(set)),
  canCancel(set) && button("Cancel set …", () => cancelJobSet(set), { class: "danger" })];

const jobSetRow = set => [
  [jobSetLink(set.topic, set.name), jobSetTag(set),
    set.tenant && el("small", null, "Tenant ", name(set.tenant))],
  topicLink(set.topic), jobSetProgress(set), worry(set.dead), relative(set.created_at),
  actions(jobSetButtons(set))];

/* The list shows one state after another, and the sets that need attention first. */
const STATE_ORDER = ["running", "failed", "open", "expired", "cancelled", "complete"];

/* Returns a page, and the cursor of the next one: a position in `states`, and a key. */
async function listJobSets(states, filter) {
  const sets = new Map();
  let [position, after] = jobSetList.stack.at(-1) || [0];
  while (position < states.length && sets.size < PAGE) {
    const state = states[position];
    const take = part => part.jobsets.filter(set => state !== "complete" || set.dead === 0)
      .forEach(set => sets.set(JSON.stringify(jobSetKey(set)), set));
    after = await steps("/jobset/list", { ...filter, state, limit: PAGE - sets.size, after },
      take, () => sets.size >= PAGE);
    if (after === undefined) position++;
  }
  return { sets: [...sets.values()], after: position < states.length && [position, after] };
}

const findJobSets = () => listJobSets(STATE_ORDER, { search: jobSetList.search || undefined });

async function jobSetsView({ query }) {
  const heading = el("h1", null, "Job sets");
  listState("jobsets", jobSetList, query);
  const found = await ifAllowed(findJobSets()), sets = found?.sets ?? [];
  const empty = !found ? "Your token does not have permission to list these job sets."
    : jobSetList.search ? "No job set matches."
      : "No job sets. A job set runs a next step when all of its jobs have ended.";
  return [heading,
    el("div", { class: "bar" },
      searchBox(jobSetList, "Search job sets", "Filter by name, topic or tenant")),
    table([{ text: "Job set" }, { text: "Topic", wide: 1 }, { text: "Progress" },
      { text: "Failed", n: 1 }, { text: "Created", wide: 1 }, { text: "", wide: 1 }],
    sets.map(jobSetRow), { label: "Job sets", empty }),
    pager(jobSetList, found?.after, sets.length)];
}

/* One page of the jobs in a state, of which the set has `total`. */
async function memberTable(set, { state, total, list, label }) {
  const jobs = [], hasReason = state === "dead";
  /* A response can be short or empty before the end. */
  const after = await steps("/jobset/results", page(list, { ...jobSetKey(set), state }),
    found => jobs.push(...found.results), () => jobs.length >= Math.min(PAGE, total));
  const reason = text => !text ? "–"
    : text.includes("\n") ? textBlock("Reason", text) : name(text);
  const row = job => [job.index < 0 ? "–" : job.index, link(name(job.id), "jobs", job.id),
    ...hasReason ? [reason(job.reason)] : []];
  const columns = [{ text: "Index", n: 1 }, { text: "Job" }, hasReason && { text: "Reason" }];
  return [table(columns.filter(Boolean), jobs.map(row),
    { label, empty: `No more ${label.toLowerCase()}.` }),
  (after || list.stack.length > 1) && pager(list, after, jobs.length)];
}

const mutedText = text => el("p", { class: "muted" }, text);

const memberPart = async (set, part) => [el("h2", null, part.label),
  part.total === 0 ? mutedText(part.none) : await ifAllowed(memberTable(set, part),
    () => mutedText("Your token does not have permission to read the results."))];

const STEP_STATES = { waiting: "Not published yet", published: "Published, not yet acked",
  finished: "Published and finished", skipped: "Will not be published" };

function nextStepsPart(set) {
  const rows = ["on_complete", "on_success", "on_abort"].filter(step => set[step]).map(step =>
    [el("code", null, step), STEP_STATES[set[step]],
      set[step + "_topic"] ? topicLink(set[step + "_topic"]) : "–"]);
  return [el("h2", null, "Next steps"), rows.length === 0 ? mutedText("The set has no next step.")
    : table([{ text: "Step" }, { text: "State" }, { text: "Topic" }], rows,
      { label: "Next steps" })];
}

function jobSetNotice(set) {
  if (set.shrunk) return mutedText("The results were evicted to free memory. The counts remain.");
  return isAbandoned(set) && el("p", { class: "bad" }, `No job was added for ${span(set.idle_ms)}, `
    + "and the set is not sealed. Submit it again to resume it, or cancel it.");
}

async function jobSetView({ parts: [topic, setName], path }) {
  for (const list of [failedJobList, pendingJobList])
    if (list.path !== path) Object.assign(list, { path, stack: [""] });
  const set = await call("/jobset/info", { topic, name: setName });
  return [el("h1", null, link("Job sets", "jobsets"), " / ", name(setName), jobSetTag(set)),
    jobSetNotice(set),
    facts([["Topic", topicLink(topic)], set.tenant && ["Tenant", name(set.tenant)],
      ["Progress", jobSetProgress(set)],
      ["Pending", count(set.pending)], ["Done", count(set.done)], ["Failed", worry(set.dead)],
      ["Removed", count(set.removed)], ["Created", moment(set.created_at)],
      set.ended_at && ["Ended", moment(set.ended_at)],
      set.expires_at && [set.state === "open" ? "Expires" : "Kept until", moment(set.expires_at)]]),
    el("div", { class: "bar" }, jobSetButtons(set)),
    nextStepsPart(set),
    await memberPart(set, { state: "dead", total: set.dead, list: failedJobList,
      label: "Failed jobs", none: "No job has failed." }),
    await memberPart(set, { state: "pending", total: set.pending,
      list: pendingJobList, label: "Pending jobs", none: "No job is pending." })];
}
