// The public API of the package.

export { Client, connect } from "./client";
export type { CallOptions } from "./core/core";
export type { ConnectOptions } from "./core/options";
export { isRukunError, RukunError } from "./errors";
export type { ErrorDetails, Outcome } from "./errors";
export type { Method, Operations } from "./generated/api";
export type { ErrorCode } from "./generated/errors";
export { Election, Leadership } from "./locks/election";
export type { CampaignOptions, Leader, ResignOptions } from "./locks/election";
export { Lock } from "./locks/lock";
export type { LockState } from "./locks/lock";
export type { LockOptions, LockResource, LockTarget, WaitOptions } from "./locks/options";
import type * as api from "./generated/api";
export type { api };
