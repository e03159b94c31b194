// A real node for the feature tests, and ways to wait for conditions.

import assert from "node:assert/strict";
import { after, before } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { Core } from "../src/core/core";
import { Client, ErrorCode, Method, Queue, RukunError } from "../src/index";
import { startNode, TestNode } from "../src/testing";

export interface Fixture {
  node: TestNode;
  client: Client;
  /** Returns the queue of a topic that no other test uses. */
  queue<T = unknown>(): Queue<T>;
}

/** Starts one node and one client for the enclosing `describe`. */
export function useNode(): Fixture {
  let topics = 0;
  const fixture = { queue: () => fixture.client.queue(`topic-${++topics}`) } as Fixture;
  before(async () => {
    fixture.node = await startNode();
    fixture.client = await fixture.node.connect();
  });
  after(async () => {
    await fixture.client.close();
    await fixture.node.close();
  });
  return fixture;
}

export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + 20_000;
  while (!await condition()) {
    assert.ok(performance.now() < deadline, `timed out waiting for ${condition}`);
    await sleep(5);
  }
}

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const collected = [];
  for await (const item of items) collected.push(item);
  return collected;
}

/** A promise that the test resolves. */
export function gate(): { opened: Promise<void>; open(): void } {
  let open = (): void => {};
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { opened, open };
}

export async function untilPolling(queue: Queue): Promise<void> {
  await until(async () => (await queue.consumers()).some(({ waiting }) => waiting > 0));
}

/** Returns the numbers of ready messages, messages in flight and failed deliveries. */
export async function counts(queue: Queue): Promise<number[]> {
  const stats = await queue.stats();
  return [stats.ready, stats.in_flight, stats.failed];
}

export async function untilCounts(queue: Queue, expected: number[]): Promise<void> {
  await until(async () => String(await counts(queue)) === String(expected))
    .catch(async () => assert.deepEqual(await counts(queue), expected));
}

/**
 * Makes the next requests of one method fail with these codes, as they would after the core's
 * retries. Returns the fields of each request of that method.
 */
export function failRequests(client: Client, failing: Method,
  codes: (ErrorCode | undefined)[]): object[] {
  const { core } = client as unknown as { core: Core };
  const request = core.request.bind(core);
  const sent: object[] = [];
  core.request = (method, fields, options) => {
    const code = method === failing ? codes[sent.push(fields) - 1] : undefined;
    return code ? Promise.reject(new RukunError(code, "injected")) : request(method, fields, options);
  };
  return sent;
}
