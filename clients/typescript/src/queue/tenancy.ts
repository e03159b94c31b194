// How a message, a submit or a next step gets its tenant.

/**
 * As a `tenant`, it keeps a follow-up, a submit or a next step from inheriting one. With
 * `queue.tenant`, it selects the keys of the messages that have none.
 */
export const NO_TENANT: unique symbol = Symbol.for("rukun.noTenant");

export type TenantName = string | typeof NO_TENANT;

/** @internal The tenant in a request, given an option and its default. */
export function tenantOf(own: TenantName | undefined, inherited?: string): string | undefined {
  return own === NO_TENANT ? undefined : own ?? inherited;
}
