/* One job, looked up by its ID. */

function lookUpJob(event) {
  event.preventDefault();
  const box = event.target.elements.job, id = box.value.trim();
  if (!id) return;
  box.value = "";
  box.blur();
  location.hash = "#/jobs/" + encodeURIComponent(id);
}

/* For a job whose message has left its topic. Only the job history has it. */
async function endedJob(id, job, topic) {
  const hasFailed = job.state !== "done" && job.failures > 0;
  const info = hasFailed && await optional(call("/queue/info", { topic }));
  const searchIn = to => listAddress("topics/" + encodeURIComponent(to), { search: id });
  const block = (label, text) => [el("h3", null, label), textBlock(label, text)];
  return el("section", { class: "message", "aria-label": "Job" },
    el("div", { class: "bar" }, el("h2", null, "Job"), stateTag(job.state)),
    info?.dead_topic && el("p", null,
      el("a", { href: searchIn(info.dead_topic) }, "Find its dead letter in ",
        name(info.dead_topic))),
    facts([job.replaced_by && ["Replaced by", link(name(job.replaced_by), "jobs", job.replaced_by)],
      ["Deliveries", count(job.attempts)],
      job.published_at > 0 && ["Published", moment(job.published_at)],
      job.ended_at && ["Ended", moment(job.ended_at)],
      runTime(job) && ["Run time", runTime(job)],
      job.consumer && ["Last consumer", name(job.consumer)],
      "progress" in job && ["Progress", name(printJson(job.progress, 0))]]),
    "result" in job && block("Result", printJson(job.result)),
    "result_base64" in job && block("Result", showBytes(job.result_base64)),
    job.reason && block("Last failure", job.reason),
    job.tries?.length > 0 && [el("h3", null, "Failed deliveries"), jobTries(job)]);
}

const unknownJob = () => [el("p", { role: "alert" }, "No job has this ID."),
  el("p", { class: "muted" }, "A finished job is kept only if its topic has a job history. "
    + "If the topic has a dead-letter topic, open that one and search it for the message ID.")];

async function jobView({ parts: [id] }) {
  const heading = el("h1", null, "Job ", name(id ?? ""));
  if (!id) return [heading, el("p", null, "Enter a message ID or delivery ID at the top.")];
  let job;
  try {
    job = await callExact("/queue/job", { id });
  } catch (error) {
    if (![400, 404, 410, 422].includes(error.status)) throw error;
    return [heading, unknownJob()];
  }
  const topic = baseOf(job.topic), dead = job.state === "dead" || isDeadName(job.topic);
  const message = (await optional(peekMessages({ topic, id, dead })))?.messages[0];
  const set = message && (await awaitedSets([message]))(message);
  return [heading, el("p", null, "Topic: ", topicLink(topic)),
    message ? messageDetails(message, topic, { job, set }, false) : await endedJob(id, job, topic)];
}
