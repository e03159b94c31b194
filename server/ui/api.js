/* Calls to this node. Every answer that is no success is an Error with the problem document. */

class Refused extends Error {
  constructor(problem, status) {
    super(problem.detail || problem.title || "HTTP status " + status);
    this.code = problem.code;
    this.status = status;
    this.problem = problem;
  }
}

class Unreachable extends Error {}

/* Where a node has no login for pages the token goes with each call, and is forgotten with the page. */
let bearer = null;
const headers = more => ({ ...more, ...bearer && { Authorization: "Bearer " + bearer } });

async function ask401() {
  const answer = await ask({ title: "Log in", verb: "Log in",
    text: "This cluster requires authentication. Enter a token, as printed by \"rukun token create\".",
    fields: [{ name: "token", label: "Token", type: "password", placeholder: "NAME.SECRET", required: true }] });
  if (!answer) return false;
  const token = answer.token.trim();
  bearer = null;
  let reply = await fetch("/ui/login", { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ token }) });
  if (reply.ok) return true;
  reply = await fetch("/cluster", { headers: { Authorization: "Bearer " + token } });
  if (reply.ok) { bearer = token; return true; }
  note("Login failed: " + (await problemOf(reply)).message, true);
  return ask401();
}

async function problemOf(reply) {
  let problem = {};
  try { problem = JSON.parse(await reply.text()) ?? {}; } catch { /* no document: the status says it */ }
  return new Refused(problem, reply.status);
}

/* Who is logged in, with the way out. */
async function showWho() {
  const reply = await fetch("/ui/login", { headers: headers() }).catch(() => null);
  const who = reply?.ok ? await reply.json().catch(() => ({})) : {};
  const leave = async () => {
    if (!bearer) await fetch("/ui/logout", { method: "POST", headers: { "Content-Type": "application/json" }, body: "{}" });
    location.reload();
  };
  document.querySelector("header nav a[href='#/audit']").hidden = reply?.status === 404;
  const label = who.ok ? `${who.token} (${who.role})` : bearer?.split(".")[0];
  document.getElementById("who").replaceChildren(...who.ok && who.token || bearer ? [name(label, { title: visible(label) }), " ", button("Log out", leave)] : []);
}

/* There is one login dialog, however many requests were rejected. After Cancel it stays closed
 * until the user asks for it. */
let login = null, loginCount = 0, loggedInAt = 0, isLoginDeclined = false;
function logIn() {
  if (!login) showWho();
  return login ??= ask401().then(isDone => {
    isLoginDeclined = !isDone;
    if (isDone) { loginCount++; loggedInAt = Date.now(); showWho(); }
    return isDone;
  }).finally(() => { login = null; });
}

/* A request that exceeded the token's rate limit had no effect, so it is safe to repeat. */
const BUSY_RETRIES = 5;
const retryPause = reply => new Promise(resolve =>
  setTimeout(resolve, 1000 * Math.min(Number(reply.headers.get("Retry-After")) || 1, 5) * (1 + Math.random() / 2)));

async function fetchText(path, options, retries = BUSY_RETRIES) {
  const loginsBefore = loginCount;
  const reply = await fetch(path, { ...options, headers: headers(options?.headers) }).catch(error => { throw new Unreachable(error.message); });
  const offset = Date.parse(reply.headers.get("Date")) - Date.now();
  clockOffsetMs = Math.abs(offset) > 3000 ? offset : 0;
  /* The rejection of a request from before the login may arrive after it. */
  if (reply.status === 401 && (loginCount !== loginsBefore || !isLoginDeclined && await logIn())) return fetchText(path, options);
  if (reply.status === 429 && retries > 0) {
    await retryPause(reply);
    return fetchText(path, options, retries - 1);
  }
  if (!reply.ok && !(reply.status === 503 && path === "/health")) throw await problemOf(reply);
  return reply.text();
}

const get = async path => JSON.parse(await fetchText(path));

/* body: an object, or JSON text where digits matter. */
const post = (path, body) => fetchText(path, { method: "POST", headers: { "Content-Type": "application/json" },
  body: typeof body === "string" ? body : JSON.stringify(body) });
const call = async (path, body = {}) => JSON.parse(await post(path, body));
const callExact = async (path, body = {}) => plain(parseJson(await post(path, body)));

/* What a token may not see is left out; others may go on. */
const unless = (code, work, other = () => null) => work.catch(error => { if (error.code !== code) throw error; return other(); });
const ifAllowed = (work, other) => unless("forbidden", work, other);
/* For a part without which the page still works: null if the node rejects the request. */
const optional = work => work.catch(error => { if (!(error instanceof Refused) || error.status === 401) throw error; return null; });

/* A dead letter keeps its ID when it is redriven. `dead` then keeps the live job from being deleted. */
async function deleteMessages(ids, isDead) {
  const { results } = await call("/queue/delete", { ids, ...isDead && { dead: true } });
  return results.filter(result => result.deleted).length;
}
/* A topic with a dead_topic rejects a search for its own letters if it has none. Its page links to
 * that topic instead. */
const peekMessages = request => callExact("/queue/peek", { ...request, report_failures: true })
  .catch(error => {
    if (error.code === "invalid" && error.problem.field === "dead") return { messages: [] };
    throw error;
  });
const jobCall = (path, body) => optional(callExact(path, body));

const byPrefix = "Your token is limited to certain name prefixes. Enter one of them in the search box.";

/* Runs a user's action and reports the outcome. `action` completes "Could not ...". Without
 * `success`, `work` returns the success message. Returns true on success. */
async function act(action, work, success) {
  try {
    const said = await work();
    note(success ?? said);
    return true;
  } catch (error) {
    note(`Could not ${action}: ${error.message}`, true);
    return false;
  } finally {
    refresh();
  }
}
