// The commands for caches.

import { defined, Handlers } from "./command";
import { decode, encode, Value } from "./values";

export const cacheHandlers: Handlers = {
  async "cache.put"(c, { client, signal }) {
    const version = await client.cache(c.cache).put(c.key, decode(c.value as Value), {
      ttlMs: c.ttl_ms, tags: c.tags, signal,
      ...defined({ ifVersion: c.if_version, ifAbsent: c.if_absent, fence: c.fence }),
    });
    return { version };
  },

  async "cache.put_many"(c, { client, signal }) {
    const entries = (c.keys ?? []).map((key, i) => [key, decode(c.items[i])] as const);
    const options = { ttlMs: c.ttl_ms, tags: c.tags, signal };
    return { versions: Object.fromEntries(await client.cache(c.cache).putMany(entries, options)) };
  },

  async "cache.invalidate_tags"({ cache, tags }, { client, signal }) {
    await client.cache(cache).invalidate({ tags: tags as string[], signal });
    return {};
  },

  async "cache.get"({ cache, key }, { client, signal }) {
    const entry = await client.cache(cache).entry(key, { signal });
    if (entry === undefined) return { found: false };
    return { found: true, value: encode(entry.value), version: entry.version, tags: entry.tags ?? [] };
  },

  async "cache.delete"({ cache, key }, { client, signal }) {
    return { deleted: await client.cache(cache).delete(key, { signal }) };
  },

  async "cache.add"({ cache, key, delta }, { client, signal }) {
    const sum = await client.cache(cache).add(key, decode(delta) as number | bigint, { signal });
    return { value: encode(sum) };
  },

  async "cache.fill"(c, task) {
    const compute = () => task.callback({});
    const options = {
      ttlMs: c.ttl_ms, waitMs: c.wait_ms, staleMs: c.stale_ms, staleIfErrorMs: c.stale_if_error_ms,
      timeoutMs: c.timeout_ms, signal: task.signal, ...c.bad_options && { unknown: true },
      tags: c.tags,
      onError: c.on_error ? (error: unknown) => console.error(`on_error: ${error}`) : undefined,
    };
    return { value: encode(await task.client.cache(c.cache).getOrFill(c.key, compute, options)) };
  },
};
