// The commands for clients.

import { connect, Method } from "rukun";
import { clients, Handlers } from "./command";
import { formatJson, parseJson } from "./values";

export const clientHandlers: Handlers = {
  async connect({ id, endpoints, token, ca, cert, key, name, ...c }, { signal }) {
    clients.set(id, await connect({
      endpoints, token, ca, cert, key, name, signal, tokenFile: c.token_file, cluster: c.cluster,
      deadlineMs: c.deadline_ms, sessionTtlMs: c.session_ttl_ms, staleReads: c.stale_reads,
    }));
  },

  close: (_, { client }) => client.close(),

  async call({ method, fields }, { client, signal }) {
    const response = await client.call(method as Method, parseJson(fields) as never, { signal });
    return { response: formatJson(response) };
  },
};
