/* The way from the address to a view, and its refreshing. */

const views = {
  "": ["Overview", overviewView],
  topics: ["Topics", place => place.parts.length ? topicView(place) : topicsView(place)],
  jobs: ["Job", jobView],
  jobsets: ["Job sets", place => place.parts.length ? jobSetView(place) : jobSetsView(place)],
  subscriptions: ["Subscriptions", subscriptionsView],
  schedules: ["Schedules", schedulesView],
  locks: ["Locks", place => place.parts.length ? lockView(place) : locksView(place)],
  sessions: ["Sessions", sessionsView],
  caches: ["Caches", place => place.parts.length ? cacheView(place) : cachesView(place)],
  limits: ["Limits", limitsView],
  nodes: ["Nodes", nodesView],
  audit: ["Audit", auditView],
};
/* Views that are reached through another one instead of the header. */
const parents = new Map([["sessions", "locks"], ["subscriptions", "topics"], ["jobs", "topics"]]);
const EVERY_MS = 2000, SLOWEST_MS = 15000, STALE_MS = 15000;

/* "#/topics/a%2Fb/dead?x=y" */
function where() {
  const [path, query] = location.hash.replace(/^#\/?/, "").split("?");
  const [area, ...parts] = path.split("/").map(part => { try { return decodeURIComponent(part); } catch { return part; } });
  return { area, parts, path, query: new URLSearchParams(query) };
}

/* Of several that are under way only the last one is shown; long ones ask whether they still are. */
let ticket = 0, timer = 0;
const lateness = () => { const mine = ticket; return () => mine !== ticket; };

/* Scrolls to an element after the next refresh. */
let revealed = null;
const reveal = (selector, block) => { revealed = { selector, block }; };

async function refresh() {
  const mine = ++ticket, place = where(), { area } = place, [title, view] = views[Object.hasOwn(views, area) ? area : ""], began = Date.now();
  clearTimeout(timer);
  const main = document.querySelector("main"), state = document.getElementById("state");
  for (const to of document.querySelectorAll("header nav a")) to.toggleAttribute("aria-current", to.hash === "#/" + (parents.get(area) ?? (Object.hasOwn(views, area) ? area : "")));
  let pause = EVERY_MS;
  const watchdog = setTimeout(() => {
    if (mine === ticket && !login && loggedInAt < began) state.textContent = "Waiting for this node. The page may be out of date.";
  }, STALE_MS);
  try {
    const parts = await view(place);
    if (mine !== ticket) return;
    const fresh = parts.flat(9).filter(Boolean);
    /* What was typed stays with its view. */
    if (main.dataset.view === place.path) patchChildren(main, fresh);
    else main.replaceChildren(...fresh);
    main.dataset.view = place.path;
    if (revealed) main.querySelector(revealed.selector)?.scrollIntoView({ block: revealed.block });
    revealed = null;
    document.title = `${place.parts.length ? visible(place.parts[0]) : title} – Rukun`;
    state.textContent = "";
    /* Expensive views are refreshed less often. Time in the login dialog costs the nodes nothing. */
    pause = Math.min(Math.max(EVERY_MS, 20 * (Date.now() - Math.max(began, loggedInAt))), SLOWEST_MS);
  } catch (error) {
    if (mine !== ticket) return;
    const [status, ...content] = failure(error, area);
    state.textContent = status;
    if (content.length) patchChildren(main, [el("h1", null, title), ...content]);
  } finally {
    clearTimeout(watchdog);
  }
  timer = setTimeout(() => document.hidden || refresh(), pause);
}

/* The text for the header, followed by the elements that replace the view, if any. */
function failure(error, area) {
  if (error instanceof Unreachable) return ["Cannot reach this node: " + error.message];
  if (!(error instanceof Refused)) return ["Could not refresh this page: " + error.message];
  if (error.status === 401) return ["", el("p", null, "You are not logged in."), el("p", null, button("Log in", () => logIn().then(refresh), { class: "main" }))];
  if (error.status === 429) return ["Updates are delayed: " + error.message];
  if (error.status === 403) return ["", el("p", { class: "muted" }, "Your token does not have permission to view this page: " + error.message)];
  return [error.message, el("p", { class: "bad", role: "alert" }, error.message), el("p", null, link("Back to the list", area))];
}

function theme(next) {
  const now = next ?? localStorage.getItem("theme") ?? "";
  localStorage.setItem("theme", now);
  document.documentElement.dataset.theme = now;
}

/* Within a topic, the page scrolls only as far as it takes to show the start of the new list. */
let lastPlace = null;
function navigate() {
  const place = where(), [topic] = place.area === "topics" ? place.parts : [];
  const isSameTopic = lastPlace?.area === "topics" && lastPlace.parts[0] === topic;
  if (place.path !== lastPlace?.path) endSearch();
  viewed.shown = revealed = null;
  if (topic && isSameTopic) reveal(".tabs, #search", "nearest");
  else scrollTo(0, 0);
  lastPlace = place;
  refresh();
}

const keys = { o: "", t: "topics", s: "schedules", l: "locks", c: "caches", q: "limits", n: "nodes", a: "audit" };
addEventListener("keydown", event => {
  if (event.ctrlKey || event.altKey || event.metaKey || event.target.matches("input, textarea") || document.querySelector("dialog")) return;
  if (event.key === "/") document.getElementById("search")?.focus();
  else if (event.key === "j") document.getElementById("job").focus();
  else if (event.key in keys) location.hash = "#/" + keys[event.key];
  else return;
  event.preventDefault();
});
addEventListener("hashchange", navigate);
document.getElementById("job").form.onsubmit = lookUpJob;
document.addEventListener("visibilitychange", () => document.hidden || refresh());
document.querySelector("header nav").append(...Object.entries(views).filter(([area]) => !parents.has(area)).map(([area, [title]]) => link(title, area)));
document.getElementById("theme").onclick = () => theme({ "": "dark", dark: "light", light: "" }[document.documentElement.dataset.theme]);
theme();
showWho();
navigate();
