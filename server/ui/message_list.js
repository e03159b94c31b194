/* The messages on a topic's page: all of them, or the results of a search. */

const messageStates = ["ready", "delayed", "in_flight"];

function stateFilter(info) {
  const choice = state => button(
    state ? state.replace("_", " ") + (viewed.selector ? "" : ` (${count(info[state])})`) : "all",
    () => showMessages({ state }), { "aria-pressed": String(state === viewed.state) });
  return el("div", { class: "bar", role: "group", "aria-label": "Filter by state" },
    ["", ...messageStates].map(choice));
}

/* The controls share a row where they fit, to leave the first screen to the messages. */
const messageTools = (info, hasReasons, more) => el("div", { class: "tools" },
  searchForm(hasReasons),
  !viewed.isDead && !isDeadName(viewed.topic) && stateFilter(info), more);

function deadLetterActions(topic, isDead, info, messages) {
  if (viewed.selector) return null; /* these actions apply to the whole topic */
  const total = isDead ? info.dead : info.ready + info.dead;
  const moveAll = button("Move all …", () => redrive(topic, total, true));
  if (isDead) {
    return total > 0 && el("div", { class: "bar" },
      button("Redrive all", () => redrive(topic, total),
        { class: "main", title: "Return all dead letters to the topic" }),
      moveAll,
      button("Purge dead letters …", () => purge(topic, info, true), { class: "danger" }));
  }
  return messages.some(sourceOf) && el("div", { class: "bar" },
    el("span", { class: "muted" }, "This topic holds dead letters of other topics."),
    button("Redrive all to their sources", () => redrive(topic, total)), moveAll);
}

function selectionBox(label, ids) {
  const onchange = event => {
    for (const id of ids) viewed.selected[event.target.checked ? "add" : "delete"](id);
    refresh();
  };
  const checked = ids.every(id => viewed.selected.has(id));
  return el("input", { type: "checkbox", "aria-label": label, checked, onchange });
}

/* It sticks to the bottom of the window, so it is visible next to any row. */
function selectionBar(topic, messages) {
  const chosen = messages.filter(message => viewed.selected.has(message.message_id));
  const returnable = chosen.filter(canGoBack), ids = chosen.map(message => message.message_id);
  return chosen.length > 0 && el("div", { class: "bar selection" },
    el("span", null, `${chosen.length} selected`),
    returnable.length > 0 && button(goBackText(returnable), () => putBack(returnable, topic)),
    button("Move …", () => sendSelected(chosen)),
    button("Delete …", () => remove(ids), { class: "danger" }));
}

function payloadButton(message) {
  const isOpen = viewed.shown === message.message_id;
  const toggle = () => {
    viewed.shown = isOpen ? null : message.message_id;
    if (!isOpen) reveal("tr.details", "nearest");
    refresh();
  };
  return button(el("bdi", { class: "name" }, preview(message)), toggle,
    { class: "plain row", "aria-expanded": String(isOpen) });
}

function payloadCell(message) {
  const task = taskOf(message), reason = reasonOf(message);
  return [payloadButton(message),
    task && el("small", null, name(short(taskSummary(task), PREVIEW_MAX))),
    reason && el("small", { class: "narrow bad" }, name(firstLine(reason)))];
}

const suspectTag = () => el("span", { class: "tag dead",
  title: "Its deliveries keep timing out, so workers start it apart from other jobs." }, "suspect");

const dueNote = message => message.due_at && el("small", null,
  message.state === "delayed" ? "due " : "times out ", relative(message.due_at));

const stateCell = (message, set) => [messageTag(message), message.alone && suspectTag(),
  isWaiting(message) ? [el("small", null, "for ", awaitedLink(message)), awaitedProgress(set)]
    : dueNote(message)];

const selectorCell = kind => message => message[kind] && el("a",
  { href: messagesAddress({ selector: { [kind]: message[kind] } }) }, name(message[kind]));

function messageColumns(messages, setOf) {
  const ids = messages.map(message => message.message_id);
  const hasFailed = messages.length ? messages.some(message => message.failed_at) : viewed.isDead;
  const timeOf = key => message => message[key] ? moment(message[key]) : "–";
  return [
    { text: ids.length ? selectionBox("Select all", ids) : "",
      cell: message => selectionBox("Select message", [message.message_id]) },
    { text: messages.some(taskOf) ? "Task" : "Payload", cell: payloadCell },
    { text: "State", wide: hasFailed, cell: message => stateCell(message, setOf(message)) },
    hasFailed ? { text: "Failed", cell: timeOf("failed_at") }
      : { text: "Published", wide: 1, cell: timeOf("published_at") },
    messages.some(message => message.tenant)
      && { text: "Tenant", wide: 1, cell: selectorCell("tenant") },
    messages.some(message => message.group)
      && { text: "Group", wide: 1, cell: selectorCell("group") },
    messages.some(message => message.unique_key)
      && { text: "Unique key", wide: 1, cell: message => name(message.unique_key ?? "") },
    { text: "Deliveries", n: 1, wide: 1, cell: message => count(message.attempt) },
    (viewed.isDead || messages.some(reasonOf)) && { text: "Failure reason", wide: 1,
      cell: message => name(firstLine(reasonOf(message) ?? "")) },
  ].filter(Boolean);
}

async function messagesTable(topic, messages, empty) {
  const setOf = await awaitedSets(messages), columns = messageColumns(messages, setOf);
  const rows = messages.map(message => columns.map(column => column.cell(message)));
  const row = messages.findIndex(message => message.message_id === viewed.shown);
  const job = row >= 0 && await jobOf(messages[row], topic);
  const details = row >= 0 && { row,
    content: messageDetails(messages[row], topic, { job, set: setOf(messages[row]) }, true) };
  return el("div", null, table(columns, rows, { label: "Messages", empty, details }),
    selectionBar(topic, messages));
}

/* One request examines only a part of a large topic. */
async function selectedPage(request, from) {
  const REQUESTS_MAX = 20, messages = [];
  let after = from || undefined;
  for (let i = 0; i < REQUESTS_MAX && messages.length < PAGE && (i === 0 || after); i++) {
    const found = await peekMessages({ ...request, limit: PAGE - messages.length, after });
    messages.push(...found.messages);
    after = found.after;
  }
  return { messages, after };
}

async function peekPage(topic, isDead) {
  const after = viewed.stack.at(-1), { state, selector } = viewed;
  const request = { topic, dead: isDead, limit: PAGE, ...selector, ...state && { state } };
  if (selector) return selectedPage(request, after);
  return unless("gone", peekMessages({ ...request, ...after && { after } }), () => {
    viewed.stack = [""]; /* the message before this page was removed */
    return peekMessages(request);
  });
}

async function allMessages(topic, isDead, info) {
  const { state } = viewed;
  const { messages, after } = await unless("not_found", peekPage(topic, isDead),
    () => ({ messages: [] }));
  const noDeadLetters = info.isDeadTopic ? "No dead letters of its own." : "No dead letters.";
  const none = isDead ? noDeadLetters : state ? "No messages in this state." : "No messages.";
  const empty = after ? "No matches yet. Select Next to continue the search." : none;
  const exportButton = button("Export CSV", () => exportMessages(topic, isDead, state),
    { title: "Download up to 100,000 messages" });
  const hasReasons = isDead || messages.some(isDeadLetter) || messages.some(reasonOf);
  return [messageTools(info, hasReasons, deadLetterActions(topic, isDead, info, messages)),
    await messagesTable(topic, messages, empty),
    el("div", { class: "bar" }, pager(viewed, after, messages.length),
      messages.length > 0 && exportButton)];
}

async function matchingMessages(topic, scan) {
  const { items, after } = localPage(scan.messages);
  const isCut = scan.matches.size > scan.messages.length;
  return [await messagesTable(topic, items, noMatches(scan)), pager(viewed, after, items.length,
    isCut ? `first ${count(scan.messages.length)} matches, ` : "")];
}

async function searchResults(topic, isDead, info, scan) {
  search.total = isDead ? info.dead : viewed.state ? info[viewed.state] : backlogOf(info);
  const results = viewed.isGrouped ? groupsPart(scan) : await matchingMessages(topic, scan);
  return [messageTools(info, true),
    el("div", null, viewed.reason && el("p", null, "Failure reason: ", name(viewed.reason)),
      search.scan && progressBar(), matchActions(scan)),
    results];
}

async function messagesPart(topic, isDead, info) {
  const { scan } = search;
  const elsewhere = isDead && info.dead_topic && el("p", null,
    "New dead letters go to another topic. ",
    el("a", { href: messagesAddress({ topic: info.dead_topic, isDead: false }) },
      "Look for them in ", name(info.dead_topic)), ".");
  return el("section", { id: "messages" },
    el("div", null, elsewhere, viewed.selector && selectorBar(topic, isDead, info)),
    scan ? await searchResults(topic, isDead, info, scan) : await allMessages(topic, isDead, info));
}
