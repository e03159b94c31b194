// Adds a list of jobs to a set, so that a repeat adds none twice.

import type { CallOptions, Core } from "../core/core";
import { nextIteration } from "../core/timers";
import { isRukunError, RukunError, withUnknownOutcome } from "../errors";
import type * as api from "../generated/api";
import type { Encoded } from "../msgpack/encode";
import { DeliveryOptions, messageFields } from "./publish";
import { BATCH_MAX } from "./source";

const BATCH_BYTES = 512 << 10;
/** Divides a request that does not fit. It is large because `busy` takes a deadline each time. */
const SHRINK = 8;
const FNV_BASIS = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

/** @internal The set stores how many jobs of the list it has, and their checksum. */
export class Submission {
  /** Each job has the checksum of the list up to and including itself. */
  private batch: { message: api.Message; checksum: number }[] = [];
  private requestMax = BATCH_MAX;
  private count = 0;
  private checksum = FNV_BASIS;
  private stored = { added: 0, checksum: 0 };
  private incarnation: number | undefined;
  private isCreated = false;
  private hasAdded = false;

  constructor(private readonly core: Core, private readonly opening: api.JobsetOpenRequest,
    private readonly verify: boolean, private readonly options: CallOptions) {}

  async run(jobs: Iterable<unknown> | AsyncIterable<unknown>,
    each: DeliveryOptions): Promise<api.JobsetOpenResponse> {
    const { topic, name } = this.opening;
    const optionsBytes = JSON.stringify(each).length;
    let size = 0;
    try {
      await this.open();
      for await (const data of jobs) {
        size += this.add(messageFields(data, `jobs[${this.count}]`, each)) + optionsBytes;
        if (this.batch.length < BATCH_MAX && size < BATCH_BYTES) continue;
        await this.flush();
        await nextIteration(); // A repeat skips the stored jobs without a request.
        size = 0;
      }
      await this.flush();
      const info = await this.core.request("jobset.seal",
        { topic, name, added: this.count, incarnation: this.incarnation }, this.options);
      return { ...info, created: this.isCreated };
    } catch (error) {
      throw this.isCreated || this.hasAdded ? withUnknownOutcome(error) : error;
    }
  }

  private async open(): Promise<void> {
    const info = await this.core.request("jobset.open", this.opening, this.options);
    if (info.state === "cancelled" || info.state === "expired") {
      throw new RukunError("gone", `job set "${info.name}" is ${info.state}; use another name`);
    }
    this.isCreated ||= info.created;
    this.incarnation ??= info.incarnation;
    this.stored = info;
  }

  /** Returns the size of the job's data. */
  private add(message: api.Message): number {
    const { bytes } = message.data as Encoded;
    this.checksum =
      bytes.reduce((sum, byte) => Math.imul(sum ^ byte, FNV_PRIME), this.checksum) >>> 0;
    this.count++;
    this.batch.push({ message, checksum: this.checksum });
    return bytes.length;
  }

  private async flush(): Promise<void> {
    const { topic, name } = this.opening;
    for (let jobs = this.missing(); jobs.length > 0; jobs = this.missing()) {
      const [messages, { checksum }] = [jobs.map(({ message }) => message), jobs[jobs.length - 1]];
      try {
        await this.core.request("queue.publish", {
          topic, messages, jobset: name, jobset_offset: this.stored.added,
          jobset_checksum: checksum, jobset_incarnation: this.incarnation,
        }, this.options);
        this.hasAdded = true;
        this.stored = { added: this.stored.added + jobs.length, checksum };
      } catch (error) {
        const lacksSpace = isRukunError(error, "busy") || isRukunError(error, "full");
        if (lacksSpace && jobs.length > 1) this.requestMax = Math.ceil(jobs.length / SHRINK);
        else if (isRukunError(error, "version_mismatch")) await this.open(); // Another run leads.
        else throw error;
      }
    }
    this.batch = [];
  }

  private missing(): Submission["batch"] {
    const { added, checksum } = this.stored;
    const stored = added - (this.count - this.batch.length);
    if (stored < 0) {
      throw new RukunError("version_mismatch",
        `job set "${this.opening.name}" has lost jobs that were added; submit it again`);
    }
    if (this.verify && (this.batch[stored - 1]?.checksum ?? checksum) !== checksum) {
      throw new RukunError("version_mismatch", `job set "${this.opening.name}" has ${added} jobs ` +
        "from another list; pass the same jobs in the same order, or verify: false");
    }
    return this.batch.slice(stored, stored + this.requestMax);
  }
}
