// The public API of the package.

export { Cache } from "./cache/cache";
export type {
  AddOptions, CacheEntry, CacheSettings, DeleteOptions, ExpiryOptions, InvalidateOptions,
  PutOptions,
} from "./cache/cache";
export type { FillOptions } from "./cache/fill";
export { Client, connect } from "./client";
export type { CallOptions } from "./core/core";
export type { CallReport, ClientState, StateChange } from "./core/hooks";
export type { ConnectOptions } from "./core/options";
export { isRukunError, RukunError } from "./errors";
export type { ErrorDetails, Outcome } from "./errors";
export type { Method, Operations } from "./generated/api";
export type { ErrorCode } from "./generated/errors";
export { Limiter } from "./limiter";
export type {
  Decision, LimiterAcquireOptions, LimiterSettings, LimiterTakeOptions,
} from "./limiter";
export type { JobSetListOptions, ListOptions } from "./listing";
export { Election, Leadership } from "./locks/election";
export type { CampaignOptions, Leader, ObserveOptions, ResignOptions } from "./locks/election";
export { Lock } from "./locks/lock";
export type { LockState } from "./locks/lock";
export type { LockOptions, LockResource, LockTarget, WaitOptions } from "./locks/options";
export { Extension } from "./msgpack/decode";
export type { JobWaitOptions } from "./queue/awaited";
export type { PeekOptions, RedriveOptions } from "./queue/browse";
export { Consumer } from "./queue/consumer";
export type { ConsumerOptions, RunOptions, RunResult, TakeOptions } from "./queue/consumer";
export { Job } from "./queue/job";
export type { AckOptions, NackOptions, RejectOptions } from "./queue/job";
export { JobSet } from "./queue/job-set";
export type {
  JobSetCancelOptions, JobSetOptions, JobSetResult, ResultsOptions, SubmitOptions,
} from "./queue/job-set";
export type { Middleware } from "./queue/middleware";
export type {
  BatchMessage, FollowUp, NextStep, PublishManyOptions, PublishMessagesOptions, PublishOptions,
} from "./queue/publish";
export { Queue } from "./queue/queue";
export type {
  HeaderCondition, Published, PurgeOptions, QueueSettings, SubscribeOptions, TenantsOptions,
} from "./queue/queue";
export { Selection, Tenant } from "./queue/selection";
export type {
  PauseOptions, PlanOptions, RemoveOptions, SelectionRedriveOptions, TenantKeys,
} from "./queue/selection";
export { NO_TENANT } from "./queue/tenancy";
export type { TenantName } from "./queue/tenancy";
export { Worker } from "./queue/worker";
export type { HandlerOptions, WorkerOptions } from "./queue/worker";
export type { QuotaLimits } from "./quota";
export { Schedule } from "./schedule";
export type { ScheduleOptions } from "./schedule";
import type * as api from "./generated/api";
export type { api };
