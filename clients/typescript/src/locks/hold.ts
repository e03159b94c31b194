// One acquisition of a lock, and how long it is certainly held.

import { RukunError } from "../errors";
import { outsideScopes } from "./owners";
import type { Session } from "./session";

export class Hold {
  /** One for each resource. Holds with a common key share a grant in the cluster. */
  readonly keys: string[];
  /** The length of the lock's own lease. Unused with a session. */
  leaseMs = 0;
  /** When the lock's own lease may expire. */
  safeUntil = Infinity;
  /** `maxHoldMs` elapses between these times. They differ if the grant came during a wait. */
  endsAt = Infinity;
  endsAtLatest = Infinity;
  /** False until the acquisition has established the times above. */
  isActive = false;
  /** Whether the cluster counted the acquisition, so that a release undoes only this one. */
  isCounted = true;
  /** Whether an upgrade may have given the grant a fencing token that the client does not know. */
  isFenceUncertain = false;
  /** Whether an event stream reports the loss of this lock. */
  isReported = true;
  /** The stretch of the event stream that certainly reports a loss. 0 if there is none. */
  epoch = 0;
  isReleased = false;
  loss: RukunError | undefined = undefined;
  /** Created on demand, because a signal is expensive and many holders never look at it. */
  private controller: AbortController | undefined = undefined;

  constructor(
    readonly resources: readonly string[],
    readonly owner: string,
    readonly session: Session | undefined,
    public fence: number,
  ) {
    this.keys = resources.map((resource) => grantKey(owner, resource));
  }

  get signal(): AbortSignal {
    this.controller ??= new AbortController();
    this.announceLoss();
    return this.controller.signal;
  }

  /** Whether the hold was neither released nor found to be lost. Does not read the clock. */
  get isOpen(): boolean {
    return !this.isReleased && this.loss === undefined;
  }

  error(state: string): RukunError {
    return new RukunError("lost", `lock ${this.resources[0]} with fence ${this.fence} is ${state}`);
  }

  /** Aborts the signal if the lock is lost and its holder still relies on it. */
  announceLoss(): void {
    const { controller, loss } = this;
    if (controller && loss && !this.isReleased) outsideScopes(() => controller.abort(loss));
  }
}

export function grantKey(owner: string, resource: string): string {
  return `${owner}\0${resource}`;
}
