/* Recognizes the tasks of Celery and Django in messages. It does not use the page, so tests run it
 * alone. Any client can publish any payload, so every field is checked before it is used. */

const textIn = (object, key) => {
  const value = object instanceof Map ? object.get(key) : undefined;
  return typeof value === "string" ? value : undefined;
};

/* Invalid base64, UTF-8 or JSON, and nesting that overflows the stack, all give undefined. */
function decoded(decode) {
  try { return decode(); } catch { return undefined; }
}

const parseBase64 = text =>
  parseJson(new TextDecoder("utf-8", { fatal: true }).decode(bytesOf(text)));

/* kombu's envelope is a JSON object. Rukun's transport can store it as raw bytes, and the SQS
 * transport sends it as a string, by default in base64. There, an object starts with "eyJ". */
function payloadObject(message) {
  const payload = message.message_base64 ?? message.message;
  if (typeof payload !== "string") return payload;
  if (payload.startsWith("eyJ")) return parseBase64(payload);
  return payload.startsWith("{") ? parseJson(payload) : undefined;
}

/* The arguments of a call: `7`, `to="ada"`. */
function argumentList(args, kwargs) {
  if (!Array.isArray(args) || !(kwargs instanceof Map)) return undefined;
  return [...args.map(value => printJson(value, 0)),
    ...[...kwargs].map(([key, value]) => `${key}=${printJson(value, 0)}`)];
}

/* Protocol 2 describes the arguments in headers, whatever the serializer. A producer can replace
 * these texts to keep secrets off the screen, so the UI prefers them to the body. */
function describedArguments(headers) {
  const args = textIn(headers, "argsrepr"), kwargs = textIn(headers, "kwargsrepr");
  if (args === undefined && kwargs === undefined) return undefined;
  const isSequence = args && ["()", "[]"].includes(args[0] + args.at(-1));
  return [isSequence ? args.slice(1, -1).replace(/,$/, "") : args, kwargs !== "{}" && kwargs]
    .filter(Boolean).join(", ");
}

function celeryTask(envelope) {
  const text = textIn(envelope, "body"), type = textIn(envelope, "content-type");
  if (text === undefined || !type) return undefined;
  if (textIn(envelope.get("properties"), "body_encoding") !== "base64") return undefined;
  const headers = envelope.get("headers"), isCompressed = Boolean(textIn(headers, "compression"));
  const isJson = type === "application/json" && !isCompressed;
  const body = isJson ? decoded(() => parseBase64(text)) : undefined;
  const format = (isCompressed ? "compressed " : "")
    + (type === "application/x-python-serialize" ? "pickle" : type);
  /* Protocol 1 has the task's fields in the body. */
  const fields = textIn(headers, "task") ? headers : body;
  if (!textIn(fields, "task")) return isJson ? undefined : { framework: "Celery", format };
  const [args, kwargs] = body instanceof Map
    ? [body.get("args") ?? [], body.get("kwargs") ?? new Map()] : Array.isArray(body) ? body : [];
  return { framework: "Celery", name: textIn(fields, "shadow") || fields.get("task"),
    id: textIn(fields, "id"), eta: textIn(fields, "eta"), retries: fields.get("retries"), format,
    args: argumentList(args, kwargs), summary: describedArguments(headers) };
}

function djangoTask(record) {
  const [id, task, text] = ["id", "task", "arguments"].map(key => textIn(record, key));
  if (!id || !task || text === undefined || !record.has("enqueued_at")) return undefined;
  const pair = decoded(() => parseJson(text)); /* Python also writes NaN, which is not JSON */
  const args = Array.isArray(pair) ? argumentList(pair[0], pair[1]) : undefined;
  return { framework: "Django", name: task, id, args: args ?? [text] };
}

const knownTasks = new WeakMap();

/* The task in a message of queue.peek, or undefined. If its body is in a `format` that cannot be
 * read, it has no `args`, and in Celery's protocol 1 no `name` either. */
function taskOf(message) {
  if (!knownTasks.has(message)) {
    knownTasks.set(message, decoded(() => {
      const payload = payloadObject(message);
      return celeryTask(payload) ?? djangoTask(payload);
    }));
  }
  return knownTasks.get(message);
}

const taskTitle = task => task.name ?? `${task.framework} message`;
const taskSummary = task => task.summary ?? task.args?.join(", ") ?? `not decoded: ${task.format}`;
