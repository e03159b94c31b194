/* Line charts of the last hour, with time and value axes. */

const SERIES_MAX = 200, HISTORY_RELOAD_MS = 30000;
const allSeries = new Map(); /* the least recently used first */

/* Adds the current statistics to the series with this key, and returns the series. */
function sample(key, stats) {
  const series = allSeries.get(key) ?? new Series();
  allSeries.delete(key);
  allSeries.set(key, series);
  if (allSeries.size > SERIES_MAX) allSeries.delete(allSeries.keys().next().value);
  series.add(Date.now(), stats);
  return series;
}

/* Like sample, but it fills in the time during which the chart was not shown. `area` is "queue" or "cache". */
async function sampleWithHistory(area, body, stats) {
  const series = sample(area + ":" + (body.topic ?? body.cache ?? ""), stats);
  const isStale = !(Date.now() - series.shownAt < HISTORY_RELOAD_MS);
  const history = isStale && await jobCall(`/${area}/history`, body);
  if (history) series.merge(history, Date.now());
  series.shownAt = Date.now();
  return series;
}

/* lines: [{text, points}], at most four. The classes l0 to l3 color them. */
function plot(title, lines, format = count) {
  const legend = el("figcaption", null, el("b", null, title), lines.map((line, i) =>
    line && el("span", { class: "key l" + i }, line.text, " ", el("span", { class: "n" }, format(line.points.at(-1)?.[1])))));
  const all = lines.flatMap(line => line ? line.points : []), to = Date.now();
  const { from, ticks } = timeScale(Math.min(...all.map(([at]) => at), to), to);
  const peak = Math.max(...all.map(([, value]) => value), 0), levels = valueTicks(peak, format === bytes ? 1024 : 1000);
  const x = at => ((at - from) / (to - from) * 100).toFixed(2), y = value => (100 - value / levels.at(-1) * 100).toFixed(2);
  const label = format === bytes ? bytes : value => value.toLocaleString("en", { notation: "compact" });
  /* The first point is repeated, so that a single sample is drawn as a dot. */
  const path = points => segments(points.filter(([at]) => at >= from)).map(part => "M" + [part[0], ...part].map(([at, value]) => x(at) + " " + y(value)).join("L")).join("");
  return el("figure", null, legend, el("div", { class: "chart" },
    el("svg", { role: "img", "aria-label": `${title} over the last ${span(to - from)}, peak ${format(peak)}` },
      el("g", { class: "value-axis" }, levels.map(value => [el("line", { x1: 0, x2: "100%", y1: y(value) + "%", y2: y(value) + "%" }), el("text", { x: -6, y: y(value) + "%" }, label(value))])),
      el("g", { class: "time-axis" }, ticks.map(at => [el("line", { x1: x(at) + "%", x2: x(at) + "%", y1: 0, y2: "100%" }), el("text", { x: x(at) + "%", y: "100%", dy: 16 }, time(at).slice(11, 16))])),
      el("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none" }, lines.map((line, i) => line && el("path", { class: "line l" + i, d: path(line.points) }))))));
}

function queuePlots(series, hasDead = true) {
  const level = (text, key) => ({ text, points: series.values(key) }), rate = key => ({ text: key, points: series.rates(key) });
  const hasRelay = series.values("outbox").some(([, value]) => value > 0);
  return [plot("Queue depth", [level("ready", "ready"), level("in flight", "in_flight"), hasDead && level("dead letters", "dead"), hasRelay && level("in the relay", "outbox")]),
    plot("Messages per second", ["published", "acked", "failed"].map(rate))];
}

const cachePlots = series => [plot("Cache reads per second", ["hits", "misses"].map(key => ({ text: key, points: series.rates(key) }))),
  plot("Cache size", [{ text: "total", points: series.values("bytes") }], bytes)];
