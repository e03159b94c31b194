/* One message, and the actions on messages. */

/* What was published, as a user would type it. */
const dataText = message => "message_base64" in message ? showBytes(message.message_base64) : printJson(message.message);

const PREVIEW_MAX = 90;

function preview(message) {
  const task = taskOf(message);
  const text = task ? taskTitle(task) : "message_base64" in message
    ? counted(bytesOf(message.message_base64).length, "byte") + (message.encoding ? " of msgpack" : "") : printJson(message.message, 0);
  return short(text, PREVIEW_MAX);
}

const textBlock = (label, text) =>
  el("pre", { tabindex: 0, "aria-label": label }, el("bdi", null, visibleLines(text)));

const taskDetails = task => [
  facts([[`${task.framework} task`, name(short(task.name ?? "unknown", 200))],
    task.id && ["Task ID", el("code", null, name(short(task.id, 200)))],
    task.eta && ["ETA", name(short(task.eta, 200))],
    isNumber(task.retries) && task.retries > 0 && ["Retries", count(task.retries)]]),
  Boolean(task.summary ?? task.args?.length)
    && [el("h3", null, "Arguments"), textBlock("Arguments", task.summary ?? task.args.join(",\n"))],
  !task.args && el("p", { class: "muted" }, "The body (", name(short(task.format, 200)),
    ") cannot be shown as text.")];

const stateTag = state => el("span", { class: "tag " + state }, state.replace("_", " "));

/* msgpack for texts, small integers and Maps of them. A Uint8Array is msgpack already. */
function packed(value) {
  const head = (code, size) => Uint8Array.of(code, size >>> 24, size >>> 16, size >>> 8, size);
  if (value instanceof Uint8Array) return [value];
  if (value instanceof Map) return [head(0xdf, value.size), ...[...value].flat().flatMap(packed)];
  if (typeof value !== "string") return [head(0xce, Number(value))];
  const bytes = new TextEncoder().encode(value);
  return [head(0xdb, bytes.length), bytes];
}

/* Publishes a copy in the same encoding, and deletes the original. The publish ID makes a second
 * attempt safe. */
async function resend(message, topic) {
  const fields = [["topic", topic], ["publish_id", "again:" + message.message_id], ["priority", message.priority], ["group", message.group], ["tenant", message.tenant]]
    .filter(([, value]) => value !== undefined);
  const headers = Object.entries(message.headers ?? {}).filter(([key]) => !key.startsWith("rukun-"));
  if (message.encoding === "msgpack") {
    const body = new Blob(packed(new Map([...fields, ["headers", new Map(headers)], ["data", bytesOf(message.message_base64)]])));
    await fetchText("/queue/publish", { method: "POST", headers: { "Content-Type": "application/vnd.msgpack", Accept: "application/json" }, body });
  } else {
    const data = "message_base64" in message ? `"data_base64":${JSON.stringify(message.message_base64)}` : `"data":${printJson(message.message, 0)}`;
    await post("/queue/publish", `${JSON.stringify({ ...Object.fromEntries(fields), headers: Object.fromEntries(headers) }).slice(0, -1)},${data}}`);
  }
  await call("/queue/delete", { id: message.message_id });
  updateSearch([message.message_id]);
}

/* As they are, under their ids: dead letters go back to their topic, what waits for its time is
 * ready at once. Where nodes can not do that, a copy is sent. */
const putBack = (messages, topic) => act("requeue the messages", async () => {
  const ids = messages.map(message => message.message_id);
  const { count: number } = await call("/queue/redrive", { topic, ids });
  for (const id of ids) viewed.selected.delete(id);
  updateSearch(number === ids.length && messages.every(isDeadLetter) ? ids : undefined);
  return `Requeued ${counted(number, "message")}.`;
}).then(closeMessage);
const canGoBack = message => isDeadLetter(message) || message.state === "delayed";
const goBackText = messages => messages.every(message => message.state === "delayed") ? "Deliver now" : "Redrive";

async function repair(message, topic, text) {
  const id = message.message_id;
  const reply = await post("/queue/redrive", `{"topic":${JSON.stringify(topic)},"ids":[${JSON.stringify(id)}],"data":${text}}`);
  if (JSON.parse(reply).count === 0) throw new Error("the message has moved on, or its topic is full");
  updateSearch([id]);
}

const leavesSet = messages => messages.some(message => message.jobset) ? " A copy does not count in the job set of the original." : "";

/* Raw bytes cannot be typed as JSON, and a consumer already has the payload of a job in flight. */
const canEdit = message => message.state !== "in_flight" && (!("message_base64" in message) || Boolean(message.encoding));

async function edit(message, topic) {
  const answer = await ask({ title: "Edit payload", verb: "Save",
    text: (message.encoding ? "The msgpack payload has no JSON form, so enter its replacement. " : "")
      + (isDeadLetter(message) ? "This redrives the job with the new payload. It keeps its ID and its job set."
        : "The job keeps its ID, its job set and its place in its group." + (message.state === "delayed" ? " It becomes ready now." : "")),
    fields: [{ name: "data", label: "Payload (JSON)", rows: 14, value: message.encoding ? "" : dataText(message), check: checkJson, isFirst: true }] });
  if (answer && await act("edit the message", () => repair(message, topic, answer.data), "Message edited.")) closeMessage();
}

const baseOf = topic => isDeadName(topic) ? topic.slice(0, -DEAD.length) : topic;

async function remove(ids, isDead = viewed.isDead || isDeadName(viewed.topic)) {
  if (!await ask({ title: ids.length === 1 ? "Delete this message?" : `Delete ${ids.length} messages?`, text: "This cannot be undone.", verb: "Delete", isDanger: true })) return;
  if (await act("delete the messages", async () => {
    const number = await deleteMessages(ids, isDead);
    updateSearch(number === ids.length ? ids : undefined);
    return number < ids.length ? `Deleted ${count(number)} of ${counted(ids.length, "message")}. The others were gone or redriven.` : number === 1 ? "Message deleted." : "Messages deleted.";
  })) { viewed.selected.clear(); closeMessage(); }
}

const closeMessage = () => { if (viewed.shown) { viewed.shown = null; refresh(); } };

async function sendSelected(messages) {
  const answer = (await ask({ title: messages.length === 1 ? "Move this message" : `Move ${messages.length} messages`, verb: "Move", text: leavesSet(messages) || null, fields: [{ name: "topic", label: "Destination topic", required: true, max: 512 }] }))?.topic;
  if (answer) await act("move the messages", async () => {
    for (const message of messages) { await resend(message, answer); viewed.selected.delete(message.message_id); }
    return `Moved ${counted(messages.length, "message")} to "${answer}".`;
  });
}

/* Who had it, and what came of that; null where nodes can not say. */
const jobOf = (message, topic) => callExact("/queue/job", { id: message.message_id, topic: baseOf(topic) }).catch(() => null);

const jobTries = job => job?.tries?.length > 0 && table([{ text: "Consumer" }, { text: "Delivered" }, { text: "Ended", wide: 1 }, { text: "Outcome" }],
  job.tries.map(one => [name(one.consumer), time(one.taken_at), time(one.ended_at), one.reason ? name(firstLine(one.reason), { title: visibleLines(one.reason) }) : one.end.replace("_", " ")]), { label: "Failed deliveries" });

/* `set` is the job set that the message waits for. */
function messageDetails(message, topic, { job, set }, canClose) {
  const headers = Object.entries(message.headers ?? {}).filter(([key]) => key !== "rukun-reason");
  const task = taskOf(message), payload = textBlock("Payload", dataText(message));
  return el("section", { class: "message", "aria-label": "Message" },
    el("div", { class: "bar" }, el("h2", null, "Message"), messageTag(message), canClose && button("Close", closeMessage)),
    reasonOf(message) && el("p", { class: "bad" }, "Failed: ", name(firstLine(reasonOf(message)))),
    reasonOf(message)?.includes("\n") && textBlock("Failure details", reasonOf(message)),
    task && taskDetails(task),
    facts([["ID", el("code", null, message.message_id)], ["Deliveries", count(message.attempt)], message.priority && ["Priority", message.priority], message.group && ["Group", name(message.group)],
      message.tenant && ["Tenant", name(message.tenant)],
      message.unique_key && ["Unique key", name(message.unique_key)],
      message.published_at && ["Published", moment(message.published_at)],
      sourceOf(message) && ["Failed in", topicLink(sourceOf(message))],
      message.jobset && ["Job set", jobSetLink(sourceOf(message) ?? baseOf(topic), message.jobset)],
      message.waiting_for && [isWaiting(message) ? "Waiting for" : "Waited for",
        [awaitedLink(message), " in ", topicLink(message.waiting_for.topic)]],
      set && ["Set progress", awaitedProgress(set)],
      message.failed_at && ["Failed", moment(message.failed_at)],
      message.due_at && [isWaiting(message) ? "Next run by" : message.state === "delayed" ? "Due" : "Times out", moment(message.due_at)],
      job?.consumer && [message.state === "in_flight" ? "Consumer" : "Last consumer", name(job.consumer)], job?.progress !== undefined && job && ["Progress", name(printJson(job.progress, 0))]]),
    job?.tries?.length > 0 && el("h3", null, "Failed deliveries"), jobTries(job),
    headers.length > 0 && el("h3", null, "Headers"),
    headers.length > 0 && table([{ text: "Header" }, { text: "Value" }], headers.map(([key, value]) => [name(key), name(value)]), { label: "Headers" }),
    task ? el("details", null, el("summary", null, "Raw payload"),
      task.summary !== undefined && task.args?.length > 0 && textBlock("Raw arguments", task.args.join(",\n")), payload) : [el("h3", null, "Payload"), payload],
    el("div", { class: "bar" }, canGoBack(message) && button(goBackText([message]), () => putBack([message], topic), { class: "main" }), canEdit(message) && button("Edit payload …", () => edit(message, topic)),
      button("Move …", () => sendSelected([message])), button("Delete …", () => remove([message.message_id]), { class: "danger" })));
}

/* All of them, as far as a spreadsheet takes them. */
const exportMessages = (topic, isDead, state) => act("export the messages", async () => {
  const rows = [], { selector } = viewed;
  for (let after; rows.length < 100000;) {
    const found = await callExact("/queue/peek", { topic, dead: isDead, limit: 500, ...selector, ...state && { state }, ...after && { after } });
    rows.push(...found.messages.map(message => [message.message_id, message.state, message.attempt, message.priority ?? 0, message.group, reasonOf(message),
      "message_base64" in message ? message.message_base64 : isNumber(message.message) ? message.message : printJson(message.message, 0),
      message.tenant, message.published_at && new Date(message.published_at).toISOString(),
      message.failed_at && new Date(message.failed_at).toISOString(), taskOf(message)?.name]));
    after = found.after;
    if (!after) break;
  }
  save("messages.csv", "text/csv", csvFile(["id", "state", "deliveries", "priority", "group", "reason", "data", "tenant", "published_at", "failed_at", "task"], rows));
  return `Exported ${counted(rows.length, "message")}.`;
});
