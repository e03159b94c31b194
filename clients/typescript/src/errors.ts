// The error that every failed operation rejects with.

import type { Problem, ProblemEdge, ProblemHolder } from "./generated/api";
import { ErrorCode, errorCodes } from "./generated/errors";

/** `not_done`: the call had no effect. `unknown`: it may have taken effect. */
export type Outcome = "not_done" | "unknown";

export interface ErrorDetails {
  outcome?: Outcome | undefined;
  retryable?: boolean | undefined;
  cause?: unknown;
  field?: string | undefined;
  node?: string | undefined;
  retryAfterMs?: number | undefined;
  version?: number | undefined;
  holders?: readonly ProblemHolder[] | undefined;
  cycle?: readonly ProblemEdge[] | undefined;
}

/**
 * A failed operation. Check `outcome`, not `code`, to learn whether it may have taken effect.
 *
 * A call that its `signal` aborted has the code `cancelled` and the name `AbortError`. Its `cause`
 * is the signal's reason.
 */
export class RukunError extends Error {
  readonly code: ErrorCode;
  readonly outcome: Outcome;
  /** Whether the same call can succeed later. */
  readonly retryable: boolean;
  /** The request field or option that caused the error. */
  declare readonly field?: string;
  /** The name of the node that responded. */
  declare readonly node?: string;
  /** The suggested delay before a retry. */
  declare readonly retryAfterMs?: number;
  /** The current version of the cache entry, after a failed conditional write. */
  declare readonly version?: number;
  /** The holders of the lock, with the code `held`. */
  declare readonly holders?: readonly ProblemHolder[];
  /** Which owner waits for which, with the code `deadlock`. */
  declare readonly cycle?: readonly ProblemEdge[];

  constructor(code: ErrorCode, message: string, details: ErrorDetails = {}) {
    const { outcome, retryable, cause, ...rest } = details;
    super(maskSecrets(message), cause === undefined ? undefined : { cause });
    this.code = code;
    this.outcome = outcome ?? (code === "unknown_outcome" ? "unknown" : "not_done");
    // A newer node can send a code that is not in the table.
    this.retryable = retryable ?? errorCodes[code]?.retryable ?? false;
    for (const [name, value] of Object.entries(rest)) {
      if (value !== undefined) Object.assign(this, { [name]: value });
    }
  }
}
RukunError.prototype.name = "RukunError";

/** Whether `error` is a RukunError, and has the given code if there is one. */
export function isRukunError(error: unknown): error is RukunError;
export function isRukunError<C extends ErrorCode>(
  error: unknown, code: C): error is RukunError & { code: C };
export function isRukunError(error: unknown, code?: ErrorCode): boolean {
  return error instanceof RukunError && (code === undefined || error.code === code);
}

export function abortError(signal: AbortSignal): RukunError {
  const error = new RukunError("cancelled", "cancelled by the caller", { cause: signal.reason });
  error.name = "AbortError";
  return error;
}

export function closedError(): RukunError {
  return new RukunError("closed", "client is closed");
}

export function problemError(problem: Problem, outcome: Outcome, node?: string): RukunError {
  const { code, retryable, field, version, holders, cycle } = problem;
  return new RukunError(code, problemText(problem), {
    outcome, retryable, field, node, version, holders, cycle, retryAfterMs: problem.retry_after_ms,
  });
}

export function problemText(problem: Problem): string {
  return String(problem.detail ?? problem.title ?? problem.code);
}

/** Marks the error of an operation of which some part may have taken effect. */
export function withUnknownOutcome<E>(error: E): E {
  return error instanceof RukunError ? Object.assign(error, { outcome: "unknown" }) : error;
}

function isSecret(run: string, followsDot: boolean): boolean {
  if (new Set(run).size < 10) return false;
  if (!followsDot) return /[a-z2-7]{52}/.test(run);
  return run.length >= 48 || /[a-z2-7]{32}/.test(run) ||
    (/^[a-z2-7]+$/.test(run) && /[2-7][a-z]/.test(run));
}

/** Replaces whatever looks like the secret of a token, `NAME.SECRET`, with asterisks. */
export function maskSecrets(text: string): string {
  return text.replace(/[A-Za-z0-9]{20,}/g, (run, at: number) =>
    isSecret(run, text[at - 1] === ".") ? "*".repeat(run.length) : run);
}
