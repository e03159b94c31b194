/* The scripts of server/ui that need no page, run alone. */
"use strict";

const assert = require("node:assert");
const fs = require("node:fs");
const path = require("node:path");
const { test } = require("node:test");

const folder = path.join(__dirname, "../../../server/ui");
const source = ["text.js", "series.js", "waits.js"].map(file => fs.readFileSync(path.join(folder, file), "utf8")).join("");
const names = ["parseJson", "printJson", "plain", "visible", "visibleLines", "csvCell", "csvFile", "count", "bytes", "span", "showBytes", "compareNames", "Series", "rings", "layers", "short",
  "segments", "valueTicks", "timeScale", "metricValue", "fromNow", "jsonWith"];
const page = new Function(`${source}; return { ${names.join(", ")} };`)();

test("numbers keep their digits", () => {
  const text = '{"a":1.10,"b":18446744073709551615,"c":[-0,1e3,0.1,12],"d":"x\\u0000\\"y","e":null,"f":{},"g":[],"h":true}';
  assert.strictEqual(page.printJson(page.parseJson(text), 0), text);
  assert.deepStrictEqual(JSON.parse(page.printJson(page.parseJson(text))), JSON.parse(text));
});

test("what is no JSON is refused with its place", () => {
  for (const text of ["", "{", "[1,]", '{"a" 1}', '{"a":1,}', "[1 2]", "{1:2}", "nul", "01", '"a', "1 2", "[}", "{]", "]", ",", '{"a":}'])
    assert.throws(() => page.parseJson(text), { name: "SyntaxError" }, text);
});

test("names of objects are names", () => {
  const object = page.plain(page.parseJson('{"__proto__":{"x":1},"toString":2,"message":{"n":1.0}}'));
  assert.deepStrictEqual(Object.keys(object), ["__proto__", "toString", "message"]);
  assert.strictEqual(page.printJson(object.message, 0), '{"n":1.0}');
  assert.strictEqual({}.x, undefined);
});

test("what can not be seen is shown", () => {
  assert.strictEqual(page.visible("a\u202eb\u0000\n\ufeff"), "a\\u202eb\\u0000\\u000a\\ufeff");
  assert.strictEqual(page.visible("x\u200dy \ud800"), "x\\u200dy \\ud800");
  for (const text of ["שלום", "می‌خواهم", "👩‍🚀", "<b>&amp;\"'", "é"]) assert.strictEqual(page.visible(text), text);
  assert.strictEqual(page.visibleLines("a\n\tb\r\u2066"), "a\n\tb\\u000d\\u2066");
});

/* Reads a CSV file as RFC 4180 has it. */
function readCsv(text) {
  const rows = [[""]];
  let isQuoted = false;
  for (let i = 0; i < text.length; i++) {
    const row = rows.at(-1), c = text[i];
    if (isQuoted && c === '"' && text[i + 1] === '"') { row[row.length - 1] += c; i++; }
    else if (c === '"') isQuoted = !isQuoted;
    else if (!isQuoted && c === ",") row.push("");
    else if (!isQuoted && c === "\r" && text[i + 1] === "\n") { rows.push([""]); i++; }
    else row[row.length - 1] += c;
  }
  return rows.slice(0, -1);
}

test("cells of a CSV file are texts, whatever they hold", () => {
  const cells = ['a,b', 'say "no"', "two\r\nlines", " blank ", "", "x".repeat(500), "<script>", "\u202eעברית", "a;b", "plain"];
  const formulas = ["=1+1", "+1", "-1", "@SUM(A1)", " =1", "\t=1", "\r=1", "＝1"];
  const [head, first, second] = readCsv(page.csvFile(["h"], [cells, formulas]).slice(1));
  assert.deepStrictEqual(head, ["h"]);
  assert.deepStrictEqual(first, cells);
  assert.deepStrictEqual(second, formulas.map(text => "'" + text));
  assert.strictEqual(page.csvCell(-5), "-5");
});

test("names are ordered by their bytes, as nodes do it", () => {
  const names = ["", "a", "a/b", "ab", "b", "é", "\uffee", "\u{10000}", "\u{1f600}", "A", "\ud7ff", "\ue000"];
  const byBytes = (a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b));
  assert.deepStrictEqual([...names].sort(page.compareNames), [...names].sort(byBytes));
});

test("figures", () => {
  assert.strictEqual(page.count(1234567), "1,234,567");
  assert.strictEqual(page.count(undefined), "–");
  assert.deepStrictEqual([0, 1023, 1536, 5 << 20].map(page.bytes), ["0 B", "1,023 B", "1.5 KiB", "5.0 MiB"]);
  assert.deepStrictEqual([5, 1500, 59999, 61000, 3600000, 90061000].map(page.span), ["5 ms", "1.5 s", "1 min", "1 min 1 s", "1 h", "1 d 1 h"]);
  assert.strictEqual(page.showBytes(btoa("plain text")), "plain text");
  assert.strictEqual(page.showBytes("/wAB"), "000000  ff 00 01");
  assert.strictEqual(page.short("a".repeat(50), 10), "a".repeat(9) + "…");
});

test("a rate spans several samples, but never a counter reset", () => {
  const series = new page.Series();
  [0, 10, 40, 60].forEach((published, i) => series.add(2000 * i, { published }));
  assert.deepStrictEqual(series.rates("published"), [[2000, 5], [4000, 10], [6000, 12.5]]);
  assert.strictEqual(series.rate("published"), 10);
  series.add(8000, { published: 1 });
  assert.strictEqual(series.rate("published"), undefined);
  series.add(10000, { published: 5 });
  assert.deepStrictEqual(series.rates("published").slice(2), [[6000, 12.5], [10000, 2]]);
});

test("a node's history is moved to the browser's clock, and an hour is kept", () => {
  const series = new page.Series();
  for (const at of [80000, 92000, 100000]) series.add(at, { ready: 9 });
  series.merge({ now: 5000000, samples: [{ at: 4990000, ready: 1 }, { at: 4995000, ready: 2 }] }, 100000);
  series.merge({ now: 5000000, samples: [] }, 100000);
  assert.deepStrictEqual(series.values("ready"), [[80000, 9], [90000, 1], [95000, 2], [100000, 9]]);
  series.add(3696000, {});
  assert.deepStrictEqual(page.segments(series.values("ready")), [[[100000, 9]], [[3696000, 0]]]);
});

test("axes have round values and cover the data", () => {
  assert.deepStrictEqual(page.valueTicks(0), [0, 1, 2]);
  assert.deepStrictEqual(page.valueTicks(130), [0, 50, 100, 150]);
  assert.deepStrictEqual(page.valueTicks(3 << 20, 1024).map(page.bytes), ["0 B", "1.0 MiB", "2.0 MiB", "3.0 MiB"]);
  for (let peak = 0.1; peak < 1e15; peak *= 1.07) {
    for (const ticks of [page.valueTicks(peak), page.valueTicks(peak, 1024)]) assert.ok(ticks.at(-1) >= peak && ticks.length <= 5, String(peak));
  }
  const minutes = (first, to) => { const { from, ticks } = page.timeScale(first * 60000, to * 60000); return [from, ...ticks].map(ms => ms / 60000); };
  assert.deepStrictEqual(minutes(100, 100.5), [97.5, 98, 99, 100]);
  assert.deepStrictEqual(minutes(41, 100), [40, 45, 60, 75, 90]);
});

test("relative times, metrics and request bodies", () => {
  assert.deepStrictEqual([0, -3000, 300000, -7800000].map(ms => page.fromNow(1e9 + ms, 1e9)), ["now", "3 s ago", "in 5 min", "2 h 10 min ago"]);
  assert.strictEqual(page.metricValue("# HELP a 7\na_total 1\na 42\n", "a"), 42);
  assert.strictEqual(page.jsonWith({ topic: '"', tenant: undefined }, { data: "1.10", headers: " " }), '{"topic":"\\"","data":1.10}');
});

test("who waits stands left of whom it waits for, and rings are found", () => {
  const edges = [["a", "b"], ["b", "c"], ["d", "c"]].map(([owner, by]) => ({ owner, by, resource: "r" }));
  assert.deepStrictEqual(page.layers(edges), [["a"], ["b", "d"], ["c"]]);
  assert.deepStrictEqual([...page.rings(edges)], []);
  edges.push({ owner: "c", by: "a", resource: "r" });
  assert.deepStrictEqual([...page.rings(edges)].sort(), ["a", "b", "c"]);
  assert.strictEqual(page.layers(edges).flat().length, 4);
});

test("a node's state shows its health", () => {
  const script = fs.readFileSync(path.join(folder, "nodes.js"), "utf8");
  const stateOf = new Function("el", `${script}; return stateOf;`)((tag, attributes, text) => `${attributes.class}: ${text}`);
  const nodes = [{ up: true, health: "ok" }, { up: false, health: "down" }, { up: false, health: "one_way" }, { up: true, health: "disk_hung" }, { up: true, health: "corrupt", damaged: true }];
  assert.deepStrictEqual(nodes.map(stateOf), ["up", "bad: down", "bad: reachable one way only", "bad: disk hangs", "bad: data corrupt"]);
});
