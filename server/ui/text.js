/* Texts of others, made safe to show, to send and to export. Nothing here knows the page, so
 * that tests run it alone. */

/* A number that a double can not hold: its digits as they came. */
class Digits {
  constructor(text) { this.text = text; }
  toString() { return this.text; }
}

/* JSON.parse, but numbers keep their digits: 1.10, and all above 2^53. */
function parseJson(text) {
  const token = /[ \t\r\n]*("(?:[^"\\]|\\.)*"|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][-+]?\d+)?|true|false|null|[[\]{},:])/y;
  let word;
  const next = () => {
    const from = token.lastIndex, found = token.exec(text);
    if (!found) throw new SyntaxError("unexpected input at character " + (from + 1));
    word = found[1];
  };
  const expect = sign => { if (word !== sign) throw new SyntaxError(`expected "${sign}" before character ${token.lastIndex}`); };
  const value = () => {
    if (word === "[") {
      const items = [];
      for (next(); word !== "]"; next()) {
        if (items.length) { expect(","); next(); }
        items.push(value());
      }
      return items;
    }
    if (word === "{") {
      const object = new Map();
      for (next(); word !== "}"; next()) {
        if (object.size) { expect(","); next(); }
        if (word[0] !== '"') throw new SyntaxError(`expected a quoted key before character ${token.lastIndex}`);
        const name = JSON.parse(word);
        next(); expect(":"); next();
        object.set(name, value());
      }
      return object;
    }
    if (/^[-\d]/.test(word)) return String(Number(word)) === word ? Number(word) : new Digits(word);
    if (/^[\]},:]/.test(word)) throw new SyntaxError(`expected a value before character ${token.lastIndex}`);
    return JSON.parse(word);
  };
  next();
  const whole = value();
  if (/[^ \t\r\n]/.test(text.slice(token.lastIndex))) throw new SyntaxError("unexpected text after the value");
  return whole;
}

/* What parseJson gave as JSON again, digit for digit; step: blanks for each level, 0: one line. */
function printJson(value, step = 2, indent = "") {
  const inner = indent + " ".repeat(step), gap = step ? "\n" + inner : "", end = step ? "\n" + indent : "";
  if (value instanceof Digits) return value.text;
  if (Array.isArray(value))
    return value.length ? "[" + gap + value.map(item => printJson(item, step, inner)).join("," + gap) + end + "]" : "[]";
  if (value instanceof Map) {
    const items = [...value].map(([name, item]) => JSON.stringify(name) + (step ? ": " : ":") + printJson(item, step, inner));
    return items.length ? "{" + gap + items.join("," + gap) + end + "}" : "{}";
  }
  return JSON.stringify(value) ?? "null";
}

/* For the fields of a form: the problem with the text, if there is one. */
function checkJson(text) {
  try { parseJson(text); } catch (error) { return "Invalid JSON: " + error.message; }
}
const optionalJson = text => text.trim() ? checkJson(text) : undefined;

/* A request body from `fields` and from `texts`, which are JSON already. Empty texts are left out. */
function jsonWith(fields, texts) {
  const parts = Object.entries(texts).filter(([, text]) => text.trim()).map(([key, text]) => JSON.stringify(key) + ":" + text);
  return "{" + [JSON.stringify(fields).slice(1, -1), ...parts].filter(Boolean).join(",") + "}";
}

/* Maps of parseJson as plain objects, for what has known names; what users stored stays as it is.
 * "__proto__" stays a name. */
const stored = new Set(["message", "value", "data", "filter", "progress", "result"]);
function plain(value) {
  if (value instanceof Map) {
    const object = Object.create(null);
    for (const [name, item] of value) object[name] = stored.has(name) ? item : plain(item);
    return object;
  }
  return Array.isArray(value) ? value.map(plain) : value;
}

/* Characters that are not seen, or that turn the text around them, become visible codes. Joiners
 * stay within words that need them: in Persian, say, and in emoji. */
const unseen = /[\u0000-\u001f\u007f-\u009f\u00ad\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb]|(?<![^\u0000-\u007f])[\u200c\u200d]|\p{Cs}/gu;
const code = c => "\\u" + c.charCodeAt(0).toString(16).padStart(4, "0");
const visible = text => String(text).replace(unseen, code);
/* Of texts with lines. */
const visibleLines = text => String(text).replace(unseen, c => c === "\n" || c === "\t" ? c : code(c));

const isNumber = value => typeof value === "number" || value instanceof Digits;

/* A cell of a CSV file (RFC 4180). What a spreadsheet would take for a formula gets an apostrophe;
 * numbers stay numbers. */
function csvCell(value) {
  if (value === null || value === undefined) return "";
  let text = String(value);
  if (!isNumber(value) && /^(?:\s*[=+\-@\uff1d\uff0b\uff0d\uff20]|[\t\r\n])/.test(text)) text = "'" + text;
  return /[",\r\n;\t]|^\s|\s$/.test(text) ? '"' + text.replaceAll('"', '""') + '"' : text;
}

/* With a mark at the beginning, by which spreadsheets know UTF-8. */
function csvFile(head, rows) {
  return "\ufeff" + [head, ...rows].map(row => row.map(csvCell).join(",") + "\r\n").join("");
}

/* As the nodes order names: by their UTF-8 bytes. */
function compareNames(a, b) {
  let i = 0;
  while (i < a.length && a[i] === b[i]) i++;
  /* Surrogates stand for what comes behind all others. */
  const place = text => { const unit = text.charCodeAt(i); return isNaN(unit) ? -1 : unit >= 0xd800 && unit < 0xe000 ? unit + 0x10000 : unit; };
  return place(a) - place(b);
}

function count(number) {
  if (number instanceof Digits) return number.text;
  if (typeof number !== "number" || !isFinite(number)) return "–";
  return number.toLocaleString("en", { maximumFractionDigits: Math.abs(number) < 10 ? 1 : 0 });
}

/* "1 message", "2 messages" */
const counted = (number, noun, plural = noun + "s") => `${count(number)} ${number === 1 ? noun : plural}`;

function bytes(number) {
  if (typeof number !== "number") return "–";
  let unit = 0;
  for (; number >= 1024 && unit < 5; unit++) number /= 1024;
  return (unit && number < 10 ? number.toFixed(1) : Math.round(number).toLocaleString("en")) + " " + ["B", "KiB", "MiB", "GiB", "TiB", "PiB"][unit];
}

/* The two largest units: "1 h 5 min". */
function span(ms) {
  if (typeof ms !== "number" || !isFinite(ms)) return "–";
  if (ms < 1000) return Math.round(ms) + " ms";
  if (ms < 10000) return (ms / 1000).toFixed(1) + " s";
  const units = [["d", 86400], ["h", 3600], ["min", 60], ["s", 1]];
  const seconds = Math.round(ms / 1000), at = units.findIndex(([, size]) => seconds >= size);
  const [name, size] = units[at], rest = units[at + 1] && Math.floor(seconds % size / units[at + 1][1]);
  return `${Math.floor(seconds / size)} ${name}` + (rest ? ` ${rest} ${units[at + 1][0]}` : "");
}

/* In this browser's time zone, to the second. */
function time(ms) {
  const at = new Date(ms), two = number => String(number).padStart(2, "0");
  return `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())} ${two(at.getHours())}:${two(at.getMinutes())}:${two(at.getSeconds())}`;
}

/* "5 min ago" or "in 2 h 10 min", to the second. */
function fromNow(ms, now) {
  const seconds = Math.round(Math.abs(ms - now) / 1000), text = seconds < 10 ? seconds + " s" : span(1000 * seconds);
  return seconds === 0 ? "now" : ms < now ? text + " ago" : "in " + text;
}

const bytesOf = base64 => Uint8Array.from(atob(base64), c => c.charCodeAt(0));

/* Raw bytes: as text where they are one, else as hexadecimal digits. */
function showBytes(base64) {
  const data = bytesOf(base64);
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(data);
  } catch {
    const rows = [];
    for (let at = 0; at < data.length; at += 16)
      rows.push(at.toString(16).padStart(6, "0") + "  " + [...data.slice(at, at + 16)].map(b => b.toString(16).padStart(2, "0")).join(" "));
    return rows.join("\n");
  }
}
