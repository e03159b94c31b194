/* Caches, their keys, and one entry. */

const cacheList = { search: "", stack: [""] };
const keyList = { cache: null, search: "", stack: [""] };

const hitRate = ({ hits, misses }) => hits + misses ? Math.round(hits / (hits + misses) * 100) + "%" : "–";

/* Also where no list of caches is to be had. */
function lookUp(event) {
  event.preventDefault();
  const form = new FormData(event.target);
  location.hash = "#/" + ["caches", form.get("cache") || "default", form.get("key")].filter(Boolean).map(encodeURIComponent).join("/");
}

async function cachesView({ query }) {
  listState("caches", cacheList, query);
  const { search, stack } = cacheList;
  let caches = [];
  const after = await ifAllowed(orElse(steps("/cache/list", { limit: PAGE, ...search && { contains: search }, ...stack.at(-1) && { after: stack.at(-1) } },
    found => caches.push(...found.caches), () => caches.length >= PAGE), () => { caches = null; }), () => { caches = null; });
  const field = (label, attributes) => el("label", null, label, el("input", { maxlength: 512, autocomplete: "off", spellcheck: "false", ...attributes }));
  return [el("h1", null, "Caches"),
    el("form", { class: "bar", onsubmit: lookUp }, field("Cache", { name: "cache", placeholder: "default" }), field("Key", { name: "key" }), el("button", { type: "submit" }, "Look up")),
    caches && [el("div", { class: "bar" }, searchBox(cacheList, "Search caches", "Search by name")),
      table([{ text: "Cache" }, { text: "Entries", n: 1 }, { text: "Size", n: 1 }, { text: "Size limit", n: 1, wide: 1 }, { text: "Hit rate", n: 1 }, { text: "Evicted", n: 1, wide: 1 }, { text: "Expired", n: 1, wide: 1 }],
        caches.map(cache => [link(name(cache.cache), "caches", cache.cache), count(cache.entries), bytes(cache.bytes), bytes(cache.bytes_max), hitRate(cache), count(cache.evicted), count(cache.expired)]),
        { label: "Caches", empty: search ? "No caches match this search." : "No caches yet. Storing an entry creates its cache." }),
      pager(cacheList, after, caches.length)]];
}

async function removeEntries(cache) {
  const answer = await ask({ title: "Invalidate entries?", verb: "Invalidate", isDanger: true, text: `This deletes every entry of "${visible(cache)}" whose key starts with the prefix. An empty prefix deletes all entries.`, fields: [{ name: "prefix", label: "Key prefix", max: 512 }] });
  if (answer) await act("invalidate the entries", async () => `Invalidated ${counted((await call("/cache/invalidate", { cache, ...answer.prefix && { prefix: answer.prefix } })).count, "entry", "entries")}.`);
}

async function removeTagged(cache) {
  const answer = await ask({ title: "Invalidate a tag?", verb: "Invalidate", isDanger: true, text: `This deletes every entry of "${visible(cache)}" that has the tag.`, fields: [{ name: "tag", label: "Tag", max: 512, required: true }] });
  if (answer) await act("invalidate the tag", () => call("/cache/invalidate", { cache, tags: [answer.tag] }), "Tag invalidated.");
}

async function dropCache(cache) {
  if (await ask({ title: "Delete this cache?", verb: "Delete", isDanger: true, text: `This permanently deletes "${visible(cache)}", its entries and its settings.` }) &&
    await act("delete the cache", () => call("/cache/drop", { cache }), "Cache deleted.")) location.hash = "#/caches";
}

async function keysPart(cache) {
  const { search, stack } = keyList, keys = [];
  let calls = 0;
  const after = await steps("/cache/find", { cache, limit: PAGE, ...search && { contains: search }, ...stack.at(-1) && { after: stack.at(-1) } },
    found => { keys.push(...found.keys); calls++; }, () => keys.length >= PAGE || calls >= 100);
  return [el("div", { class: "bar" }, searchBox(keyList, "Search keys", "Search by key")),
    table([{ text: "Key" }, { text: "Size", n: 1 }, { text: "Expires in", n: 1 }, { text: "Version", n: 1, wide: 1 }],
      keys.map(entry => [link(name(entry.key), "caches", cache, entry.key), bytes(entry.size), entry.ttl_ms ? span(entry.ttl_ms) : "never", String(entry.version)]), { label: "Keys", empty: after ? "No matches yet. Select Next to continue the search." : search ? "No keys match this search." : "This cache is empty." }),
    pager(keyList, after, keys.length)];
}

async function entryPart(cache, key) {
  const entry = await callExact("/cache/get", { key, cache, consistency: "linearizable" });
  if (!entry.found) return el("p", { class: "muted" }, "No entry with the key \"", name(key), "\". It may have expired or been evicted.");
  const remove = async () => {
    if (await ask({ title: "Delete this entry?", text: `This deletes "${visible(key)}" from the cache "${visible(cache)}".`, verb: "Delete", isDanger: true }) && await act("delete the entry", () => call("/cache/delete", { key, cache }), "Entry deleted.")) location.hash = "#/caches/" + encodeURIComponent(cache);
  };
  return el("section", { class: "message", "aria-label": "Entry" }, el("div", { class: "bar" }, el("h2", null, name(key)), button("Delete entry …", remove, { class: "danger" })),
    facts([["Version", String(entry.version)], entry.ttl_ms !== undefined && ["Expires in", span(entry.ttl_ms)], entry.stale && ["State", "stale"], entry.tags && ["Tags", entry.tags.flatMap((tag, i) => [i > 0 && ", ", name(tag)])]]),
    el("pre", { tabindex: 0, "aria-label": "Value" }, el("bdi", null, visibleLines("value_base64" in entry ? showBytes(entry.value_base64) : printJson(entry.value)))));
}

async function countersPart(cache, stats, hasPlots) {
  return [facts([["Entries", count(stats.entries)], ["Size", bytes(stats.bytes)], ["Size limit", bytes(stats.bytes_max)], stats.policy !== undefined && ["Eviction policy", stats.policy], ["Hit rate", hitRate(stats)], ["Evicted", count(stats.evicted)], ["Expired", count(stats.expired)]]),
    hasPlots && el("div", { class: "plots" }, cachePlots(await sampleWithHistory("cache", { cache }, stats)))];
}

async function cacheView({ parts: [cache, key], query }) {
  if (keyList.cache !== cache) Object.assign(keyList, { cache, stack: [""] });
  listState("caches/" + encodeURIComponent(cache), keyList, query);
  const stats = await ifAllowed(call("/cache/stats", { cache })), isAll = key === undefined;
  return [el("h1", null, link("Caches", "caches"), " / ", isAll ? name(cache) : link(name(cache), "caches", cache)),
    stats && await countersPart(cache, stats, isAll),
    isAll && el("div", { class: "bar" }, button("Invalidate entries …", () => removeEntries(cache), { class: "danger" }), button("Invalidate a tag …", () => removeTagged(cache), { class: "danger" }), button("Delete cache …", () => dropCache(cache), { class: "danger" })),
    isAll ? await ifAllowed(orElse(keysPart(cache), () => null)) : await entryPart(cache, key)];
}
