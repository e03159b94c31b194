/* Statistics over the last hour, and the scales of their charts. Tests run this without a page. */

const MINUTE_MS = 60000, HOUR_MS = 60 * MINUTE_MS;

class Series {
  points = [];
  add(at, counters) {
    this.points.push({ at, counters });
    while (this.points[0].at < at - HOUR_MS) this.points.shift();
  }
  /* Merges a response of queue.history or cache.history that arrived at `now` by this browser's clock. */
  merge(history, now) {
    const older = history.samples.map(counters => ({ at: counters.at - history.now + now, counters }));
    if (older.length) this.points = [...this.points.filter(({ at }) => at < older[0].at), ...older, ...this.points.filter(({ at }) => at > older.at(-1).at)];
  }
  /* [time, value] pairs. A counter that a response omits is 0. */
  values(key) { return this.points.map(({ at, counters }) => [at, counters[key] ?? 0]); }
  /* [time, rate per second] pairs, each over at least `ms` if there are enough points. There is no
   * rate across a counter reset, such as after a restore. */
  rates(key, ms = 4000) {
    const values = this.values(key), out = [];
    for (let i = 1, from = 0; i < values.length; i++) {
      const [at, value] = values[i];
      if (value < values[i - 1][1]) from = i;
      while (from + 1 < i && at - values[from + 1][0] >= ms) from++;
      if (at > values[from][0]) out.push([at, (value - values[from][1]) * 1000 / (at - values[from][0])]);
    }
    return out;
  }
  /* The current rate, or undefined if it is not known yet. */
  rate(key) {
    const [at, rate] = this.rates(key, 8000).at(-1) ?? [];
    return at === this.points.at(-1)?.at ? rate : undefined;
  }
}

/* Splits [time, value] pairs where samples are missing, so that no line is drawn across an outage. */
function segments(points) {
  const out = [];
  points.forEach((point, i) => {
    if (i === 0 || point[0] - points[i - 1][0] > MINUTE_MS) out.push([]);
    out.at(-1).push(point);
  });
  return out;
}

/* Three to five round values from 0 to at least `peak`. For bytes, `unit` is 1024. */
function valueTicks(peak, unit = 1000) {
  const scale = unit ** Math.floor(Math.log(Math.max(peak / 4, 1)) / Math.log(unit));
  const step = scale * [1, 2, 5, 10, 20, 50, 100, 200, 500, unit].find(size => 4 * size * scale >= peak);
  return Array.from({ length: Math.max(Math.ceil(peak / step), 2) + 1 }, (_, i) => i * step);
}

/* The shortest of a few windows that ends at `to` and includes `first`, with ticks at round times. */
function timeScale(first, to) {
  const [length, step] = ([[3, 1], [15, 5], [30, 10]].find(([minutes]) => to - first <= minutes * MINUTE_MS) ?? [60, 15]).map(minutes => minutes * MINUTE_MS);
  const from = to - length, ticks = [];
  for (let at = Math.ceil(from / step) * step; at <= to; at += step) ticks.push(at);
  return { from, ticks };
}

/* The value of a metric without labels, from the Prometheus text format. */
const metricValue = (text, metric) => Number(text.split("\n").find(line => line.startsWith(metric + " "))?.slice(metric.length) ?? 0);
