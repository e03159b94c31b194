// Applies a handler's rate limit, which never fails a job.

import { now } from "../core/clock";
import { Decision, Limiter } from "../limiter";
import { Job } from "./job";

/** The delay of a job whose limiter cannot be asked. */
const LIMITER_ERROR_MS = 1000;
const RETRY_AFTER_MAX_MS = 86_400_000;
/** The longest pause of a job that waits for a token in its slot. */
const RECHECK_MS = 1000;

type Report = (error: unknown) => Promise<void>;

/**
 * Also estimates the limiter's tokens, so that a worker fetches only jobs that can start. The
 * others keep their place in the topic.
 *
 * @internal
 */
export class Admission {
  private readonly intervalMs: number;
  /** One token is regained in each interval after this time. */
  private emptyAt = -Infinity;

  constructor(private readonly limiter: Limiter) {
    this.intervalMs = limiter.intervalMs || 1;
  }

  get tokens(): number {
    return Math.min((now() - this.emptyAt) / this.intervalMs, Math.max(this.limiter.burst, 1));
  }

  get msUntilToken(): number {
    return (1 - this.tokens) * this.intervalMs;
  }

  /**
   * Takes a token or snoozes the job. If the snooze is rejected, the job waits in its slot.
   *
   * @param pause Resolves with false if the worker stops.
   * @returns Whether the job has a token. If not, the caller requeues a job that is still open.
   */
  async admit<T>(job: Job<T>, report: Report,
    pause: (ms: number) => Promise<boolean>): Promise<boolean> {
    this.reserve();
    let delayMs = await this.take(report);
    if (delayMs === undefined) return true;
    if (!job.isOpen) return false; // The worker has reached its shutdown timeout.
    const error = await job.giveBack(undefined, delayMs);
    if (job.isLost) return false;
    await report(error);
    for (; delayMs !== undefined; delayMs = await this.take(report)) {
      this.reserve();
      if (!await pause(Math.min(delayMs, RECHECK_MS)) || job.isLost) return false;
    }
    return true;
  }

  private reserve(): void {
    this.emptyAt = now() - (this.tokens - 1) * this.intervalMs;
  }

  /** Takes a token, or returns how long the job must wait. */
  private async take(report: Report): Promise<number | undefined> {
    let decision: Decision = { allowed: false, remaining: 0, retryAfterMs: LIMITER_ERROR_MS };
    try {
      decision = await this.limiter.take();
    } catch (error) {
      await report(error);
    }
    if (decision.allowed) {
      this.emptyAt = Math.max(this.emptyAt, now() - decision.remaining * this.intervalMs);
      return undefined;
    }
    const delayMs = Math.min(decision.retryAfterMs, RETRY_AFTER_MAX_MS);
    this.emptyAt = now() + delayMs - this.intervalMs;
    return delayMs;
  }
}
