// Reads the cluster document from an HTTP port, to learn the nodes' RPC addresses.

import { get, IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { DialError } from "./dialer";
import { TLS_REQUIRED } from "./tls";

const RESPONSE_BYTES_MAX = 4 << 20;

function parse(chunks: Buffer[]): { detail?: unknown } | undefined {
  try {
    return JSON.parse(Buffer.concat(chunks).toString());
  } catch {
    return undefined;
  }
}

function rejection(status: number | undefined, detail: unknown): DialError {
  const summary = `GET /cluster returned ${status}`;
  const why = typeof detail === "string" ? detail.slice(0, 300) : undefined;
  if (status === 401) return new DialError("unauthorized", why ?? summary);
  if (status === 400 && why?.includes("TLS")) return new DialError("tls_mismatch", TLS_REQUIRED);
  return new DialError("unreachable", why === undefined ? summary : `${summary}: ${why}`);
}

/** The handshake of an HTTP port. It closes the socket. */
export function fetchCluster(
  socket: Socket, address: string, token: string | undefined,
): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const headers = {
      host: address,
      accept: "application/json",
      ...token && { authorization: `Bearer ${token}` },
    };
    const receive = (response: IncomingMessage): void => {
      const chunks: Buffer[] = [];
      let size = 0;
      response.on("data", (chunk: Buffer) => {
        chunks.push(chunk);
        size += chunk.length;
        if (size > RESPONSE_BYTES_MAX) {
          reject(new DialError("unreachable", "the response to GET /cluster exceeds 4 MiB"));
        }
      }).on("end", () => {
        const document = parse(chunks);
        if (response.statusCode === 200) resolve(document);
        else reject(rejection(response.statusCode, document?.detail));
        socket.destroy();
      });
    };
    get({ path: "/cluster", headers, createConnection: () => socket }, receive)
      .on("error", (error: NodeJS.ErrnoException) => {
        // The dialer reports errors of the socket. These are the errors of the HTTP parser.
        if (error.code?.startsWith("HPE_")) {
          reject(new DialError("other_protocol", "the response is not HTTP"));
        }
      });
  });
}
