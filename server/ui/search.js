/* The search on a topic's page: its form and progress, its groups, and actions on its matches. */

const CHANGE_BATCH = 1000, RESULTS_FRESH_MS = 60000;

/* The search of the current page, and the redrive or deletion that runs on its matches. */
const search = { scan: null, total: 0, change: null };

const isFiltered = () => Boolean(viewed.search || viewed.reason || viewed.isGrouped);

/* The filters are in the URL, so that the view can be shared. */
function messagesAddress(changes) {
  const { topic, isDead, state, search: text, reason, isGrouped, selector } =
    { ...viewed, ...changes };
  const query = new URLSearchParams(
    Object.entries({ tenant: selector?.tenant, ordering_group: selector?.group, state, search: text,
      reason, group: isGrouped && "reason" }).filter(([, value]) => value));
  return `#/topics/${encodeURIComponent(topic)}${isDead ? "/dead" : ""}`
    + (query.size ? "?" + query : "");
}

function showMessages(changes) {
  location.hash = messagesAddress(changes);
}

function endSearch() {
  search.scan?.stop();
  search.scan = null;
}

/* Only the progress is drawn for each response, because a refresh takes several requests. */
function showProgress() {
  const old = document.getElementById("progress");
  if (old && search.scan) patch(old, progressBar());
}

async function runSearch(scan) {
  let hasShown = scan.matches.size > 0;
  const done = scan.run(() => {
    showProgress();
    if (scan.status !== "running" || (!hasShown && scan.matches.size > 0)) refresh();
    hasShown = scan.matches.size > 0;
  });
  showProgress();
  await done;
  return scan;
}

function startSearch() {
  const { topic, isDead, state, search: text, reason, selector } = viewed;
  const request =
    { topic, dead: isDead, ...selector, ...state && { state }, ...text && { search: text } };
  endSearch();
  viewed.stack = [""];
  search.scan = new Scan(peekMessages, request, reason);
  return runSearch(search.scan);
}

/* Takes the filters of the URL, and starts the search that they need. */
function selectMessages(topic, tab, query) {
  const isDead = tab === "dead";
  const state = !isDead && messageStates.find(one => one === query.get("state"));
  const filters = {
    topic, tab, isDead, state: state || "",
    search: query.get("search") ?? "", reason: query.get("reason") ?? "",
  };
  const isGrouped = query.get("group") === "reason";
  const kind = query.get("tenant") ? "tenant" : query.get("ordering_group") && "ordering_group";
  const selector = kind ? { [kind.replace("ordering_", "")]: query.get(kind) } : null;
  const isChanged = Object.entries(filters).some(([key, value]) => viewed[key] !== value)
    || JSON.stringify(selector) !== JSON.stringify(viewed.selector);
  if (isChanged || isGrouped !== viewed.isGrouped) {
    Object.assign(viewed, filters, { isGrouped, selector, stack: [""] }).selected.clear();
    const box = document.querySelector("#messages #search");
    if (box) box.value = viewed.search;
  }
  if (isChanged || !isFiltered()) endSearch();
  if (isFiltered() && !search.scan) startSearch();
}

/* Call it after messages were changed. Without `ids`, it is not known which of them have left. */
function updateSearch(ids) {
  const { scan } = search;
  if (!scan) return;
  if (ids) scan.forget(ids);
  if (!ids || (scan.messages.length === 0 && scan.matches.size > 0)) startSearch();
}

function searchForm(hasReasons) {
  const box = el("input", {
    type: "search", id: "search", "aria-label": "Search messages", title: "Keyboard shortcut: /",
    placeholder: "Payload, reason, ID, key, tenant or group", maxlength: 512,
    autocomplete: "off", spellcheck: "false",
  });
  box.value = viewed.search;
  const onsubmit = event => {
    event.preventDefault();
    const text = event.target.elements.search.value.trim();
    if (text !== viewed.search) showMessages({ search: text });
    else if (isFiltered()) startSearch();
  };
  const group = () => showMessages({ isGrouped: !viewed.isGrouped, reason: "" });
  const clear = () => showMessages({ search: "", reason: "", isGrouped: false });
  return el("form", { class: "bar", role: "search", onsubmit },
    box, el("button", { type: "submit" }, "Search"),
    hasReasons && button("Group by reason", group, { "aria-pressed": String(viewed.isGrouped) }),
    isFiltered() && button("Clear", clear));
}

function progressBar() {
  const { scan, total, change } = search;
  const bar = (...parts) => el("div", { class: "bar", id: "progress" }, parts);
  const says = text => el("span", { role: "status" }, text);
  if (change) {
    return bar(says(`${change.verb} ${count(change.done)} of ${count(change.total)} messages.`),
      meter(change.done / change.total), button("Stop", () => { change.isStopped = true; }));
  }
  const found = counted(scan.matches.size, "match", "matches");
  if (scan.status === "done") {
    return bar(says(`Searched ${counted(scan.examined, "message")}: ${found}.`),
      button("Search again", startSearch));
  }
  const all = Math.max(total, scan.examined), isRunning = scan.status === "running";
  const stop = () => { scan.stop(); showProgress(); refresh(); };
  return bar(isRunning ? button("Stop", stop) : button("Continue", () => runSearch(scan)),
    meter(scan.examined / Math.max(all, 1)),
    says(`${isRunning ? "Searched" : "Stopped after"} ${count(scan.examined)} of ${count(all)} `
      + `messages: ${found} so far.`),
    scan.error && el("span", { class: "bad", role: "alert" }, visible(scan.error)));
}

/* Each `send` returns how many of the messages it changed. */
const changes = {
  redrive: {
    button: "Redrive", verb: "Requeued", noun: "dead letter", applies: match => match.isDead,
    effect: "They return to the topic in which they failed.",
    rest: "The others are in flight or gone, or their topic is full.",
    async send(topic, ids) {
      let total = 0;
      for (let more = true; more;) {
        const response = await call("/queue/redrive", { topic, ids });
        total += response.count;
        more = response.more;
      }
      return total;
    },
  },
  delete: {
    button: "Delete", verb: "Deleted", noun: "message", applies: () => true, isDanger: true,
    effect: "This cannot be undone.", rest: "The others were gone or redriven.",
    send: (topic, ids, isDead) => deleteMessages(ids, isDead || isDeadName(topic)),
  },
};

async function applyChange(kind, scan, ids) {
  const change = search.change = { verb: kind.verb, done: 0, total: ids.length };
  const outcome = () => `${kind.verb} ${count(change.done)} of ${counted(ids.length, "message")}.`;
  try {
    for (let at = 0; at < ids.length && !change.isStopped; at += CHANGE_BATCH) {
      showProgress();
      const { topic, dead } = scan.request;
      change.done += await kind.send(topic, ids.slice(at, at + CHANGE_BATCH), dead);
    }
  } catch (error) {
    throw new Error(`${error.message}. ${outcome()}`);
  } finally {
    search.change = null;
    if (search.scan === scan) updateSearch(change.done === ids.length ? ids : undefined);
  }
  if (change.done === ids.length) return `${kind.verb} ${counted(ids.length, "message")}.`;
  return `${outcome()} ${change.isStopped ? "Stopped." : kind.rest}`;
}

/* Without `reason`, it changes all matches. */
async function changeMatches(kind, reason) {
  if (search.change) return;
  /* A dead letter keeps its ID when it is redriven, so old results can name a live job. */
  const isOld = search.scan.status === "done"
    && Date.now() - search.scan.startedAt > RESULTS_FRESH_MS;
  const scan = isOld ? await startSearch() : search.scan;
  if (scan !== search.scan) return;
  const ids = [...scan.matches.values()]
    .filter(match => kind.applies(match) && (reason === undefined || match.group === reason))
    .map(match => match.id);
  if (ids.length === 0) return note("No matching messages are left.");
  const group = reason ?? scan.group, { topic, search: text } = scan.request;
  const what = `${kind.button} ${counted(ids.length, kind.noun)}`;
  const isConfirmed = await ask({
    title: what + "?", verb: what, isDanger: kind.isDanger,
    text: [`This applies to the ${kind.noun}s in "`, name(topic), '"',
      viewed.selector && [" of ", selectorText(viewed.selector)],
      text && [' that contain "', name(text), '"'],
      group && [' with the reason "', name(group), '"'], ". ",
      scan.status !== "done" && "The search is not complete, so there may be more. ", kind.effect],
  });
  const action = `${kind.button.toLowerCase()} the messages`;
  if (isConfirmed) await act(action, () => applyChange(kind, scan, ids));
}

function matchActions(scan) {
  if (scan.matches.size === 0) return null;
  const hasDead = scan.messages.some(isDeadLetter);
  const all = viewed.search || viewed.reason ? "all matches" : "all";
  return el("div", { class: "bar" },
    hasDead && button(`Redrive ${all} …`, () => changeMatches(changes.redrive), { class: "main" }),
    button(`Delete ${all} …`, () => changeMatches(changes.delete), { class: "danger" }));
}

/* The results are in the browser, so the cursor of a page is its offset. */
function localPage(items) {
  while (viewed.stack.length > 1 && viewed.stack.at(-1) >= items.length) viewed.stack.pop();
  const from = Number(viewed.stack.at(-1)), to = from + PAGE;
  return { items: items.slice(from, to), after: to < items.length ? to : undefined };
}

const noMatches = scan => scan.status !== "done" ? "No matches so far."
  : "No messages match. The search does not look inside base64, such as Celery's tasks over SQS.";

function groupsPart(scan) {
  const { items, after } = localPage(scan.groups());
  const columns = [{ text: "Failure reason" }, { text: "Messages", n: 1 },
    { text: "First failure", wide: 1 }, { text: "Last failure", wide: 1 }, { text: "" }];
  const rows = items.map(({ reason, size, first, last, hasDead }) => [
    [el("a", { href: messagesAddress({ reason, isGrouped: false }) }, name(reason)),
      last && el("small", { class: "narrow" }, "last ", relative(last))],
    count(size), first ? moment(first) : "–", last ? moment(last) : "–",
    actions(hasDead && button("Redrive …", () => changeMatches(changes.redrive, reason)),
      button("Delete …", () => changeMatches(changes.delete, reason), { class: "danger" }))]);
  return [table(columns, rows, { label: "Failure reasons", empty: noMatches(scan) }),
    pager(viewed, after, rows.length)];
}
