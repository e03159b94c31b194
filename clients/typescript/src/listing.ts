// Follows the cursors of paginated operations.

import { checkDefined, checkOptions } from "./core/arguments";
import { CallOptions, Core } from "./core/core";
import { callOptions, optionNames } from "./fields";
import { JobsetSummary, Quota, Schedule, Subscription } from "./generated/api";

const PAGE_MAX = 1000;

export interface ListOptions extends CallOptions {
  /** Lists only the names that start with this text. */
  prefix?: string;
}

export interface JobSetListOptions extends ListOptions {
  /** Lists only the sets in this state. `failed` means complete with dead jobs. */
  state?: "open" | "running" | "complete" | "failed" | "cancelled" | "expired";
}

const JOB_SET_LIST_OPTIONS = optionNames<JobSetListOptions>("prefix", "state");
const LIST_OPTIONS = optionNames<ListOptions>("prefix");

/** @internal Yields the items of all pages. */
export async function* pages<Page extends { after?: string }, Item>(
  fetch: (cursor: { limit: number; after?: string }) => Promise<Page>,
  items: (page: Page) => Item[],
): AsyncIterableIterator<Item> {
  let after: string | undefined;
  do {
    const page = await fetch({ limit: PAGE_MAX, after });
    yield* items(page);
    after = page.after;
  } while (after);
}

/** @internal */
export function listSubscriptions(core: Core, topic: string | undefined,
  options: CallOptions): AsyncIterableIterator<Subscription> {
  return pages(
    (cursor) => core.request("queue.subscriptions", { topic, ...cursor }, callOptions(options)),
    (page) => page.subscriptions);
}

function prefixOf(options: ListOptions, known = LIST_OPTIONS): string | undefined {
  checkOptions(options, known);
  checkDefined(options, "prefix");
  return options.prefix === "" ? undefined : options.prefix;
}

/** @internal */
export function listSchedules(core: Core, options: ListOptions): AsyncIterableIterator<Schedule> {
  return pages(
    (cursor) => core.request("schedule.list", { prefix: prefixOf(options), ...cursor }, options),
    (page) => page.schedules);
}

/** @internal */
export function listQuotas(core: Core, options: ListOptions): AsyncIterableIterator<Quota> {
  return pages(
    (cursor) => core.request("quota.list", { prefix: prefixOf(options), ...cursor }, options),
    (page) => page.quotas);
}

/** @internal */
export function listJobSets(core: Core, topic: string | undefined,
  options: JobSetListOptions): AsyncIterableIterator<JobsetSummary> {
  return pages((cursor) => {
    const prefix = prefixOf(options, JOB_SET_LIST_OPTIONS);
    checkDefined(options, "state");
    const fields = { topic, prefix, state: options.state, ...cursor };
    return core.request("jobset.list", fields, options);
  }, (page) => page.jobsets);
}
