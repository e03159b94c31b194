// The clock that leases and deadlines are measured on, and timers that follow it.

import { uptime } from "node:os";
import { performance } from "node:perf_hooks";
import { clearTimeout, setImmediate, setTimeout } from "./timers";

/** Above the resolution of the wall clock and of the uptime. */
const SKEW_MS = 50;
/** Node's timers stand still during a suspend, so an alarm reads the clock at least this often. */
const SLEEP_MAX_MS = 1000;

/** Each source returns milliseconds. */
export interface TimeSources {
  /** Never jumps, but stands still while the machine is suspended. */
  monotonic(): number;
  /** Advances during a suspend, but can also be set. */
  wall(): number;
  /** Advances during a suspend and never jumps, but is slow to read. */
  sinceBoot(): number;
}

/**
 * Returns a monotonic clock that also counts the time for which the machine was suspended, like
 * CLOCK_BOOTTIME. A jump of the wall clock is the cue to read the uptime, which tells a suspend
 * from a change of the date.
 */
export function createClock({ monotonic, wall, sinceBoot }: TimeSources): () => number {
  let wallOffset = wall() - monotonic();
  const bootOffset = sinceBoot() - monotonic();
  let suspendedMs = 0;
  return () => {
    const offset = wall() - monotonic();
    if (Math.abs(offset - wallOffset) > SKEW_MS) {
      wallOffset = offset;
      suspendedMs = Math.max(suspendedMs, sinceBoot() - monotonic() - bootOffset);
    }
    return monotonic() + suspendedMs;
  };
}

/** Milliseconds since an arbitrary moment. */
export const now = createClock({
  monotonic: () => performance.now(),
  wall: Date.now,
  sinceBoot: () => uptime() * 1000,
});

/**
 * One timer for many due times. It does not keep the process alive.
 *
 * After the event loop was blocked, Node runs timers before it reads sockets. An alarm therefore
 * rings one step later, and passes a time up to which all input has been read. A response that
 * arrived in time is then never mistaken for a missing one.
 */
export class Alarm {
  private dueAt = Infinity;
  private timer: NodeJS.Timeout | undefined;
  private isStopped = false;

  constructor(private readonly ring: (time: number) => void) {}

  /** Rings at `time`, unless the alarm is set to ring earlier. */
  set(time: number): void {
    if (time >= this.dueAt || this.isStopped) return;
    this.dueAt = time;
    this.arm();
  }

  /** Stops the alarm permanently. */
  stop(): void {
    this.isStopped = true;
    clearTimeout(this.timer);
  }

  private arm(): void {
    clearTimeout(this.timer);
    const delayMs = Math.min(Math.max(Math.ceil(this.dueAt - now()), 1), SLEEP_MAX_MS);
    this.timer = setTimeout(() => this.wake(), delayMs).unref();
  }

  private wake(): void {
    const time = now();
    if (time < this.dueAt) return this.arm();
    this.dueAt = Infinity;
    setImmediate(() => {
      if (!this.isStopped) this.ring(time);
    });
  }
}
