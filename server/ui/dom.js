/* Elements from data. Texts only ever become text nodes, so markup in names stays text. */

const SVG = "http://www.w3.org/2000/svg";
const svgTags = new Set(["svg", "path", "line", "rect", "circle", "text", "g", "title", "marker", "defs"]);

/* el("td", {class: "n", onclick: f}, "text", element, [more]) */
function el(tag, attributes, ...children) {
  const node = svgTags.has(tag) ? document.createElementNS(SVG, tag) : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (value === undefined || value === null || value === false) continue;
    if (name.startsWith("on")) node[name] = value;
    else node.setAttribute(name, value === true ? "" : value);
  }
  node.append(...children.flat(9).filter(child => child !== undefined && child !== null && child !== false)
    .map(child => child instanceof Node ? child : String(child)));
  return node;
}

/* Somebody's text: apart from what is around it, whatever its direction, and with its invisible
 * characters shown. */
const name = (text, attributes) => el("bdi", { class: "name", title: String(text).length > 60 ? visible(text) : null, ...attributes }, visible(text));

/* Makes `old` look as `fresh` and keeps its nodes, with focus, selection and scrolling. */
const handlers = ["onclick", "onsubmit", "oninput", "onchange", "onkeydown"];
function patch(old, fresh) {
  if (old.nodeType !== fresh.nodeType || old.nodeName !== fresh.nodeName || old.id !== fresh.id || old.dataset?.key !== fresh.dataset?.key)
    return old.replaceWith(fresh);
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== fresh.data) old.data = fresh.data;
    return;
  }
  if (old.dataset?.keep !== undefined && old.dataset.keep === fresh.dataset?.keep) return;
  for (const { name: key } of [...old.attributes]) if (!fresh.hasAttribute(key) && key !== "open") old.removeAttribute(key);
  for (const { name: key, value } of fresh.attributes) if (old.getAttribute(key) !== value) old.setAttribute(key, value);
  for (const key of handlers) if (old[key] !== fresh[key]) old[key] = fresh[key];
  if (old.type === "checkbox") old.checked = fresh.checked;
  patchChildren(old, [...fresh.childNodes]);
}

function patchChildren(parent, fresh) {
  const old = [...parent.childNodes];
  fresh.forEach((node, i) => old[i] ? patch(old[i], node) : parent.append(node));
  for (const node of old.slice(fresh.length)) node.remove();
}

const button = (text, onclick, attributes) => el("button", { type: "button", onclick, ...attributes }, text);
const link = (text, ...path) => el("a", { href: "#/" + path.map(encodeURIComponent).join("/") }, text);

/* rows: arrays of cells. A column: {text, n: a number, wide: left out on phones, sort: its key}.
 * details: {row, content} is shown below that row. */
function table(columns, rows, { order, sortBy, empty = "No results.", label, details } = {}) {
  const cell = column => [column.n && "n", column.wide && "wide"].filter(Boolean).join(" ") || null;
  const head = column => {
    const isOrder = order && column.sort === order;
    const text = column.sort && sortBy ? button([column.text, isOrder && el("span", { "aria-hidden": "true" }, " ▾")], () => sortBy(column.sort), { class: "sort" }) : column.text;
    return el("th", { class: cell(column), scope: "col", "aria-sort": isOrder ? (column.n ? "descending" : "ascending") : null }, text);
  };
  const line = (cells, row) => [
    el("tr", null, cells.map((value, i) => el("td", { class: cell(columns[i]) }, value))),
    row === details?.row && el("tr", { class: "details", "data-key": "details" },
      el("td", { colspan: columns.length }, details.content))];
  return el("div", { class: "scroll" }, el("table", { "aria-label": label },
    el("thead", null, el("tr", null, columns.map(head))),
    el("tbody", null, rows.length ? rows.map(line)
      : el("tr", null, el("td", { colspan: columns.length, class: "muted" }, empty)))));
}

const facts = pairs => el("dl", { class: "facts" }, pairs.filter(Boolean).map(([key, value]) => el("div", null, el("dt", null, key), el("dd", null, value))));

const actions = (...buttons) => el("div", { class: "actions" }, buttons);
const meter = (share, isBad) => el("span", { class: isBad ? "nowrap bad" : "nowrap" }, el("progress", { max: 1, value: Math.min(share, 1).toFixed(3), "aria-hidden": "true" }), ` ${Math.floor(share * 100)}%`);

/* The node's clock minus this browser's, if they differ by more than a few seconds. */
let clockOffsetMs = 0;
/* These two show a time that the cluster reported. */
const relative = ms => el("time", { datetime: new Date(ms).toISOString(), title: time(ms), class: "nowrap" }, fromNow(ms, Date.now() + clockOffsetMs));
const moment = ms => [time(ms).split(" ").map(part => [el("span", { class: "nowrap" }, part), " "]), el("small", null, relative(ms))];

/* --- questions and notes */

function note(text, isBad) {
  const box = document.getElementById("notes");
  const line = el("p", { class: isBad ? "bad" : null, role: isBad ? "alert" : "status" }, visible(text), button("×", () => line.remove(), { "aria-label": "Dismiss", class: "plain" }));
  box.append(line);
  while (box.children.length > 4) box.firstChild.remove();
  setTimeout(() => line.remove(), isBad ? 30000 : 6000);
}

function formField(field) {
  const common = { name: field.name, required: field.required };
  if (field.options) return el("select", common, Object.entries(field.options).map(([value, text]) => el("option", { value, selected: value === field.value }, text)));
  const input = el(field.rows ? "textarea" : "input", { ...common, rows: field.rows, type: field.rows ? null : field.type ?? "text", autocomplete: "off", spellcheck: "false",
    placeholder: field.placeholder, maxlength: field.max, list: field.list });
  input.value = field.value ?? "";
  return input;
}

/* A dialog with a form. The promise gives its values, or null if it is canceled. With `submit`, the
 * dialog stays open until that function succeeds, so that a rejected input can be corrected. */
function ask({ title, text, fields: given = [], verb, isDanger, submit, success }) {
  return new Promise(resolve => {
    const fields = given.filter(Boolean), inputs = fields.map(formField);
    const dialog = el("dialog", { "aria-labelledby": "ask-title", class: fields.length > 6 ? "columns" : null });
    const values = () => Object.fromEntries(inputs.map(input => [input.name, input.value]));
    const send = async () => {
      const confirm = form.querySelector("[type=submit]");
      confirm.disabled = true;
      const problem = await submit(values()).then(() => note(success), error => error.message);
      confirm.disabled = false;
      refresh();
      return problem;
    };
    const form = el("form", { method: "dialog", onsubmit: async event => {
      event.preventDefault();
      const problem = fields.map((field, i) => field.check?.(inputs[i].value, values())).find(Boolean) ?? (submit && await send());
      if (problem) form.querySelector(".problem").textContent = visible(problem);
      else dialog.close("yes");
    } }, el("h2", { id: "ask-title" }, title), text && el("p", null, text),
      fields.map((field, i) => el("label", null, field.label, inputs[i])), el("p", { class: "problem bad", role: "alert" }),
      el("menu", null, button("Cancel", () => dialog.close("")), el("button", { type: "submit", class: isDanger ? "danger" : "main" }, verb)));
    dialog.append(form);
    dialog.onclose = () => {
      const answer = dialog.returnValue === "yes" ? values() : null;
      dialog.remove();
      resolve(answer);
    };
    /* A question on top of a form comes first, so that the ID of its title refers to it. */
    document.body.prepend(dialog);
    dialog.showModal();
    /* An accidental Enter must not confirm a destructive action, so Cancel gets the focus. */
    const input = isDanger && !fields[0]?.check ? null : inputs[fields.findIndex(field => field.isFirst)] ?? inputs[0];
    (input ?? dialog.querySelector("menu button")).focus();
  });
}

function save(file, type, text) {
  const url = URL.createObjectURL(new Blob([text], { type }));
  el("a", { href: url, download: file }).click();
  setTimeout(() => URL.revokeObjectURL(url), 10000);
}
