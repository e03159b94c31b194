// Generates owner names. The cluster's deadlock detector treats `PREFIX.tN-M` with the same N as
// one task, and counts reentrant acquisitions under the same name.

import { AsyncLocalStorage } from "node:async_hooks";
import { invalid, text } from "../core/arguments";
import { outsideHandlerScope } from "../core/handler-scope";
import type { Hold } from "./hold";
import { LockOptions, NAME_BYTES_MAX } from "./options";

/** An acquisition. For `withLock`, it is also the scope in which the callback runs. */
export class Claim {
  hold: Hold | undefined = undefined;
  hasFailed = false;
  /** The acquisition in this scope that continues its task. */
  child: Claim | undefined = undefined;

  /**
   * @param isNewOwner Whether no other acquisition has used the owner name.
   * @param parent The enclosing scope.
   */
  constructor(
    readonly owners: Owners,
    readonly owner: string,
    readonly isNewOwner: boolean,
    readonly task: number,
    public parent: Claim | undefined,
  ) {}

  get isOver(): boolean {
    return this.hasFailed || this.hold?.isReleased === true;
  }
}

const scopes = new AsyncLocalStorage<Claim | undefined>();

export function inScope<A, T>(claim: Claim, work: (argument: A) => T, argument: A): T {
  return scopes.run(claim, work, argument);
}

/** The client's timers and sockets inherit an arbitrary scope, which must not reach user code. */
export function outsideScopes(work: () => void): void {
  scopes.run(undefined, outsideHandlerScope, work);
}

/** The innermost scope that has not ended. A callback can start work that outlives it. */
function openScope(start: Claim | undefined): Claim | undefined {
  let scope = start;
  while (scope?.isOver) scope = scope.parent;
  return scope;
}

export class Owners {
  private count = 0;
  private readonly tasks = new WeakMap<object, number>();

  constructor(readonly prefix: string) {}

  nextNumber(): number {
    return ++this.count;
  }

  /** @param isScope Whether the claim is for `withLock`. */
  claim(resources: readonly string[], options: LockOptions, isScope: boolean): Claim {
    const parent = openScope(scopes.getStore());
    let nearest: Claim | undefined;
    let reentered: Claim | undefined;
    for (let scope = parent; scope; scope = scope.parent = openScope(scope.parent)) {
      if (scope.owners !== this) continue;
      nearest ??= scope;
      const held = scope.hold?.resources;
      if (options.reentrant && resources.every((name) => held?.includes(name))) reentered ??= scope;
    }
    const { owner, holder, reentrant } = options;
    const number = this.nextNumber();
    if (owner !== undefined) {
      return new Claim(this, text("owner", owner, 1, NAME_BYTES_MAX), false, number, parent);
    }
    if (holder !== undefined) {
      const task = this.taskOf(holder, number);
      const name = `${this.prefix}.t${task}${reentrant ? "" : `-${number}`}`;
      return new Claim(this, name, !reentrant, task, parent);
    }
    if (reentered?.hold?.loss) throw reentered.hold.loss;
    if (reentrant && !reentered && !isScope) {
      throw invalid("reentrant", "nothing identifies the caller; use withLock, or pass holder");
    }
    // Concurrent acquisitions in one scope do not wait for each other. If they counted as one
    // task, the cluster would report deadlocks that do not exist.
    const continued = nearest && (nearest.child?.isOver ?? true) ? nearest : undefined;
    const task = continued?.task ?? number;
    const name = reentered?.owner ?? `${this.prefix}.t${task}-${number}`;
    const claim = new Claim(this, name, !reentered, task, parent);
    if (continued) continued.child = claim;
    return claim;
  }

  private taskOf(holder: object, unused: number): number {
    if (Object(holder) !== holder) throw invalid("holder", "expected an object, such as {}");
    if (!this.tasks.has(holder)) this.tasks.set(holder, unused);
    return this.tasks.get(holder) ?? unused;
  }
}
