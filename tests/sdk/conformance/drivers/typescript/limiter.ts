// The commands for rate limiters.

import { Client, isRukunError, Limiter } from "rukun";
import type { Command, Handlers } from "./command";

function limiter(client: Client, { name, rate, burst, per_ms: perMs }: Command): Limiter {
  return client.limiter(name, { rate, perMs, burst });
}

export const limiterHandlers: Handlers = {
  async "limit.take"(c, { client, signal }) {
    const { allowed, remaining, retryAfterMs } =
      await limiter(client, c).take({ cost: c.cost, signal });
    return { allowed, remaining, retry_after_ms: retryAfterMs };
  },

  async "limit.wait"(c, { client, signal }) {
    try {
      await limiter(client, c).acquire({ cost: c.cost, waitMs: c.wait_ms, signal });
      return { allowed: true };
    } catch (error) {
      if (isRukunError(error, "busy")) return { allowed: false };
      throw error;
    }
  },
};
