/* Job sets: their progress, their failed jobs, and the actions on them. */

const JOBSETS_VERSION = 17;
const jobSetList = { search: "", stack: [""] };
const failedJobList = { path: null, stack: [""] };

const jobSetKey = set => ({ topic: set.topic, name: set.name });
const isStopped = set => set.state === "cancelled" || set.state === "expired";
const canRedrive = set => set.dead > 0 && !isStopped(set);
const canCancel = set => !isStopped(set) && (set.state !== "complete" || set.dead > 0);

function jobSetProgress(set) {
  const ended = set.total - set.pending;
  return [meter(set.total > 0 ? ended / set.total : Number(set.state === "complete"), set.dead > 0),
    el("small", null, `${count(ended)} of ${count(set.total)} ended`)];
}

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
      + `"${visible(set.name)}". The set will publish no further step.` });
  if (isSure)
    await act("cancel the set", () => call("/jobset/cancel", jobSetKey(set)), "Job set cancelled.");
}

const jobSetButtons = set => [
  canRedrive(set) && button("Redrive failed jobs", () => redriveJobSet(set)),
  canCancel(set) && button("Cancel set …", () => cancelJobSet(set), { class: "danger" })];

const jobSetRow = set => [
  [link(name(set.name), "jobsets", set.topic, set.name), stateTag(set.state)],
  topicLink(set.topic), jobSetProgress(set), worry(set.dead), relative(set.created_at),
  actions(jobSetButtons(set))];

async function jobSetsView({ query }) {
  const heading = el("h1", null, "Job sets");
  if (!await hasVersion(JOBSETS_VERSION)) return [heading, upgradeNotice()];
  listState("jobsets", jobSetList, query);
  const sets = [];
  const found = await ifAllowed(steps("/jobset/list", page(jobSetList),
    part => sets.push(...part.jobsets), () => sets.length >= PAGE).then(after => ({ after })));
  const empty = !found ? "Your token does not have permission to list these job sets."
    : jobSetList.search ? "No topic with this prefix has a job set."
      : "No job sets. A job set runs a next step when all of its jobs have ended.";
  return [heading,
    el("div", { class: "bar" }, searchBox(jobSetList, "Search job sets", "Filter by topic prefix")),
    table([{ text: "Job set" }, { text: "Topic", wide: 1 }, { text: "Progress" },
      { text: "Failed", n: 1 }, { text: "Created", wide: 1 }, { text: "", wide: 1 }],
    sets.map(jobSetRow), { label: "Job sets", empty }),
    pager(jobSetList, found?.after, sets.length)];
}

async function failedJobsPart(set) {
  const jobs = [];
  /* A response can be short or empty before the end. */
  const after = await steps("/jobset/results",
    page(failedJobList, { ...jobSetKey(set), state: "dead" }),
    found => jobs.push(...found.results), () => jobs.length >= Math.min(PAGE, set.dead));
  const row = job => [job.index < 0 ? "–" : job.index, link(name(job.id), "jobs", job.id),
    job.reason ? name(job.reason) : "–"];
  return [table([{ text: "Index", n: 1 }, { text: "Job" }, { text: "Reason" }], jobs.map(row),
    { label: "Failed jobs", empty: "No more failed jobs." }),
  pager(failedJobList, after, jobs.length)];
}

async function jobSetView({ parts: [topic, setName], path }) {
  if (failedJobList.path !== path) Object.assign(failedJobList, { path, stack: [""] });
  const set = await call("/jobset/info", { topic, name: setName });
  const muted = text => el("p", { class: "muted" }, text);
  return [el("h1", null, link("Job sets", "jobsets"), " / ", name(setName), stateTag(set.state)),
    facts([["Topic", topicLink(topic)], ["Progress", jobSetProgress(set)],
      ["Pending", count(set.pending)], ["Done", count(set.done)], ["Failed", worry(set.dead)],
      ["Removed", count(set.removed)], ["Created", moment(set.created_at)],
      set.ended_at && ["Ended", moment(set.ended_at)],
      set.expires_at && [set.state === "open" ? "Expires" : "Kept until", moment(set.expires_at)]]),
    el("div", { class: "bar" }, jobSetButtons(set)),
    el("h2", null, "Failed jobs"),
    set.dead === 0 ? muted("No job has failed.") : await ifAllowed(failedJobsPart(set),
      () => muted("Your token does not have permission to read the results."))];
}
