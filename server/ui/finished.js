/* The finished jobs on a topic's page. */

/* A job that was not acknowledged can end long after its last delivery did. */
const runTime = job => job.state === "done" && job.taken_at
  ? span(Math.max(job.ended_at - job.taken_at, 0)) : undefined;

const resultPreview = job => "result" in job ? short(printJson(job.result, 0), PREVIEW_MAX)
  : "result_base64" in job ? counted(bytesOf(job.result_base64).length, "byte") : "";

async function finishedPage(topic, after) {
  const isLate = lateness();
  let found = { after };
  do {
    found = await callExact("/queue/finished", { topic, limit: PAGE, after: found.after });
  } while (found.jobs.length === 0 && found.after && !isLate());
  return found;
}

const finishedRow = job => [
  [link(el("code", null, name(job.id)), "jobs", job.id),
    resultPreview(job) && el("small", null, name(resultPreview(job)))],
  stateTag(job.state), runTime(job) ?? "–", moment(job.ended_at), count(job.attempts),
  name(job.consumer ?? "–")];

async function finishedPart(topic, info) {
  const { jobs, after } = await unless("gone",
    finishedPage(topic, viewed.stack.at(-1) || undefined), () => {
      viewed.stack = [""]; /* the job before this page is no longer kept */
      return finishedPage(topic);
    });
  const columns = [{ text: "Job and result" }, { text: "State" }, { text: "Run time", n: 1 },
    { text: "Finished" }, { text: "Deliveries", n: 1, wide: 1 }, { text: "Consumer", wide: 1 }];
  return el("section", { id: "finished" },
    table(columns, jobs.map(finishedRow), { label: "Finished jobs", empty: "No finished jobs." }),
    pager(viewed, after, jobs.length),
    el("p", { class: "muted" }, info.keep_ms
      ? `Kept for up to ${span(info.keep_ms)}, without payloads. `
      : "This topic keeps no finished jobs. Turn on its job history under Settings. ",
    jobs.length > 0 && "A job is done when it is acknowledged, and its run time starts with its "
      + "last delivery. Celery acknowledges a task before it runs, unless task_acks_late is set. "
      + "Celery and Django can also acknowledge a task that has failed."));
}
