/* Elements from data. Texts only ever become text nodes, so markup in names stays text. */

const SVG = "http://www.w3.org/2000/svg";
const svgTags = new Set(["svg", "path", "line", "rect", "circle", "text", "g", "title", "polyline", "marker", "defs"]);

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

/* rows: arrays of cells. A column: {text, n: a number, wide: left out on phones, sort: its key}. */
function table(columns, rows, { order, sortBy, empty = "No results.", label } = {}) {
  const cell = column => [column.n && "n", column.wide && "wide"].filter(Boolean).join(" ") || null;
  const head = column => {
    const isOrder = order && column.sort === order;
    const text = column.sort && sortBy ? button([column.text, isOrder && el("span", { "aria-hidden": "true" }, " ▾")], () => sortBy(column.sort), { class: "sort" }) : column.text;
    return el("th", { class: cell(column), scope: "col", "aria-sort": isOrder ? (column.n ? "descending" : "ascending") : null }, text);
  };
  return el("div", { class: "scroll" }, el("table", { "aria-label": label },
    el("thead", null, el("tr", null, columns.map(head))),
    el("tbody", null, rows.length ? rows.map(cells => el("tr", null, cells.map((value, i) => el("td", { class: cell(columns[i]) }, value))))
      : el("tr", null, el("td", { colspan: columns.length, class: "muted" }, empty)))));
}

const facts = pairs => el("dl", { class: "facts" }, pairs.filter(Boolean).map(([key, value]) => el("div", null, el("dt", null, key), el("dd", null, value))));

/* --- questions and notes */

function note(text, isBad) {
  const box = document.getElementById("notes");
  const line = el("p", { class: isBad ? "bad" : null, role: isBad ? "alert" : "status" }, visible(text), button("×", () => line.remove(), { "aria-label": "Dismiss", class: "plain" }));
  box.append(line);
  while (box.children.length > 4) box.firstChild.remove();
  setTimeout(() => line.remove(), isBad ? 30000 : 6000);
}

/* A dialog with a form; the promise gives its fields when it is sent, null when it is left. */
function ask({ title, text, fields = [], verb, isDanger }) {
  return new Promise(resolve => {
    const dialog = el("dialog", { "aria-labelledby": "ask-title" });
    const inputs = fields.map(field => el(field.rows ? "textarea" : "input", {
      name: field.name, rows: field.rows, type: field.rows ? null : field.type ?? "text", required: field.required, autocomplete: "off", spellcheck: "false",
      placeholder: field.placeholder, maxlength: field.max, list: field.list }));
    inputs.forEach((input, i) => { input.value = fields[i].value ?? ""; });
    const form = el("form", { method: "dialog", onsubmit: event => {
      event.preventDefault();
      const problem = fields.map((field, i) => field.check?.(inputs[i].value)).find(Boolean);
      if (problem) { form.querySelector(".problem").textContent = problem; return; }
      dialog.returnValue = "yes";
      dialog.close("yes");
    } }, el("h2", { id: "ask-title" }, title), text && el("p", null, text),
      fields.map((field, i) => el("label", null, field.label, inputs[i])), el("p", { class: "problem bad", role: "alert" }),
      el("menu", null, button("Cancel", () => dialog.close("")), el("button", { type: "submit", class: isDanger ? "danger" : "main" }, verb)));
    dialog.append(form);
    dialog.onclose = () => {
      const answer = dialog.returnValue === "yes" ? Object.fromEntries(inputs.map(input => [input.name, input.value])) : null;
      dialog.remove();
      resolve(answer);
    };
    document.body.append(dialog);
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
