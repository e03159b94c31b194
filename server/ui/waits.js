/* The wait graph of the locks, as SVG. */

/* Of edges "owner waits for resource, held by": who is in a ring, if any. */
function rings(edges) {
  const next = new Map();
  for (const edge of edges) next.set(edge.owner, [...next.get(edge.owner) ?? [], edge.by]);
  const found = new Set();
  for (const start of next.keys()) {
    const seen = new Set(), open = [...next.get(start)];
    while (open.length) {
      const at = open.pop();
      if (at === start) { found.add(start); break; }
      if (seen.has(at)) continue;
      seen.add(at);
      open.push(...next.get(at) ?? []);
    }
  }
  return found;
}

/* Columns by how long a chain of waits hangs on somebody: who waits for nobody stands right. */
function layers(edges) {
  const by = new Map(), depth = new Map();
  for (const edge of edges) {
    by.set(edge.owner, [...by.get(edge.owner) ?? [], edge.by]);
    depth.set(edge.owner, 0).set(edge.by, 0);
  }
  for (let pass = 0, moved = true; moved && pass < Math.min(depth.size, 12); pass++) {
    moved = false;
    for (const [owner, others] of by) {
      const least = Math.max(...others.filter(other => other !== owner).map(other => depth.get(other) + 1), 0);
      if (least > depth.get(owner) && least <= 12) { depth.set(owner, least); moved = true; }
    }
  }
  const columns = [];
  for (const [owner, at] of depth) (columns[at] ??= []).push(owner);
  return columns.filter(Boolean).reverse();
}

const short = (text, max = 22) => { const seen = [...visible(String(text).slice(0, 2 * max + 2))]; return seen.length > max ? seen.slice(0, max - 1).join("") + "…" : seen.join(""); };

function graph(edges) {
  const columns = layers(edges), ring = rings(edges), wide = 250, high = 56, place = new Map();
  columns.forEach((owners, x) => owners.forEach((owner, y) => place.set(owner, [x * wide + 10, y * high + 14])));
  const width = columns.length * wide - 40, height = Math.max(...columns.map(owners => owners.length)) * high + 10;
  const arrow = edge => {
    const [ax, ay] = place.get(edge.owner), [bx, by] = place.get(edge.by), isBack = bx <= ax;
    const from = [isBack ? ax + 95 : ax + 190, isBack ? ay + 32 : ay + 16], to = [isBack ? bx + 95 : bx, isBack ? by + 32 : by + 16];
    const bend = isBack ? `M${from} C${[from[0], from[1] + 34]} ${[to[0], to[1] + 34]} ${to}` : `M${from} C${[from[0] + 30, from[1]]} ${[to[0] - 30, to[1]]} ${to}`;
    return el("path", { d: bend, class: ring.has(edge.owner) && ring.has(edge.by) ? "wait ring" : "wait", "marker-end": "url(#tip)" },
      el("title", null, `${visible(edge.owner)} is waiting for ${visible(edge.resource)}, blocked by ${visible(edge.by)}`));
  };
  return el("div", { class: "scroll" }, el("svg", { class: "graph", width, height: height + 30, viewBox: `0 0 ${width} ${height + 30}`, role: "img", "aria-label": `Wait graph with ${counted(edges.length, "wait")}` },
    el("defs", null, el("marker", { id: "tip", viewBox: "0 0 8 8", refX: 7, refY: 4, markerWidth: 7, markerHeight: 7, orient: "auto" }, el("path", { d: "M0 0L8 4L0 8z" }))),
    edges.map(arrow),
    [...place].map(([owner, [x, y]]) => el("g", { class: ring.has(owner) ? "ring" : null },
      el("rect", { x, y, width: 190, height: 32, rx: 6 }), el("text", { x: x + 95, y: y + 21, "text-anchor": "middle", "unicode-bidi": "isolate" }, short(owner), el("title", null, visible(owner)))))));
}
