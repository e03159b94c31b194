// Opens sockets: resolves a name, tries each of its addresses, and performs the TLS handshake.

import { lookup } from "node:dns/promises";
import { connect as connectTcp, isIP, Socket } from "node:net";
import { checkServerIdentity, connect as connectTls, TLSSocket } from "node:tls";
import { stretched } from "../core/stretch";
import { clearInterval, setImmediate, setInterval } from "../core/timers";
import { splitAddress } from "./endpoints";
import { Credentials, explainMismatch } from "./tls";

/** The time limit of each step: the TCP handshake, the TLS handshake and the first response. */
const STEP_MS = 1000;
/** The limit of the TCP handshake while the name has further addresses. */
const HASTY_STEP_MS = 250;
/** The limit of the last two steps doubles up to this while TLS handshakes time out. */
const TLS_STEP_MAX_MS = 8000;
const TICK_MS = 50;

/**
 * - `unreachable`: a retry may succeed.
 * - `other_protocol`: the port is open, but may be the HTTP port instead of RPC or vice versa.
 * - `tls_mismatch`: the client's TLS settings do not fit the node's.
 * - `unauthorized`, `protocol`: the node rejected the client.
 */
export type FailureKind =
  "unreachable" | "other_protocol" | "tls_mismatch" | "unauthorized" | "protocol";

export class DialError extends Error {
  constructor(readonly kind: FailureKind, message: string, readonly isTimeout = false) {
    super(message);
  }
}

/** The first exchange on a new socket. It need not settle if the socket fails. */
export type Handshake<T> = (socket: Socket) => Promise<T>;

export function describeSocketError(error: NodeJS.ErrnoException & { reason?: string }): string {
  if (error.code === "ECONNREFUSED") return "Connection refused";
  if (error.code === "ECONNRESET" || error.code === "EPIPE") return "connection closed by the node";
  if (/alert user cancell?ed/.test(error.message)) {
    return "too many unauthenticated connections from this address; retry later";
  }
  return error.reason === undefined ? error.message : `TLS: ${error.reason}`;
}

/** The TCP socket beneath each socket. */
const transports = new WeakMap<Socket, Socket>();

/** Closes a socket and discards its unsent data. Node 18.2 and earlier can only close it. */
export function reset(socket: Socket): void {
  transports.get(socket)?.resetAndDestroy?.();
  socket.destroy();
}

async function resolveHost(host: string): Promise<string[]> {
  if (isIP(host)) return [host];
  return (await lookup(host, { all: true })).map(({ address }) => address);
}

/** Picks the failure that says most about a name with several addresses. */
function summarize(failures: Map<string, DialError>): DialError {
  // "localhost" also resolves to ::1, where a node usually does not listen.
  if (failures.size > 1 && failures.get("::1")?.kind === "unreachable") failures.delete("::1");
  const all = [...failures.values()];
  const mismatch = all.find(({ kind }) => kind === "tls_mismatch");
  if (mismatch && all.every(({ kind }) => kind === "tls_mismatch")) return mismatch;
  return all.find(({ kind }) => kind === "other_protocol") ??
    new DialError("unreachable", (mismatch ?? all[0]).message,
      all.some(({ isTimeout }) => isTimeout));
}

/** Owns all sockets of a client. They do not keep the process alive. */
export class Dialer {
  /** The open TCP sockets, each with its TLS socket or itself. */
  private readonly sockets = new Map<Socket, Socket>();
  private isClosed = false;
  private stepMs = STEP_MS;

  constructor(
    private readonly credentials: Credentials | undefined,
    private readonly resolve = resolveHost,
  ) {}

  /**
   * Returns the result of the first handshake that succeeds. Rejects with a DialError.
   *
   * @param isHasty Whether to give up early on an address if there is another one.
   * @param lastIp An address of the name to try last.
   */
  async dial<T>(
    address: string, isHasty: boolean, handshake: Handshake<T>, lastIp?: string,
  ): Promise<T> {
    const { host, port } = splitAddress(address);
    const ips = await this.resolve(host).catch((error: NodeJS.ErrnoException) => {
      throw new DialError("unreachable", `cannot resolve the host name (${error.code})`);
    });
    if (lastIp !== undefined) ips.push(...ips.splice(0, ips.indexOf(lastIp) + 1));
    const failures = new Map<string, DialError>();
    for (const [index, ip] of ips.entries()) {
      if (this.isClosed) throw new DialError("unreachable", "client is closed");
      const limitMs = isHasty && index < ips.length - 1 ? HASTY_STEP_MS : stretched(STEP_MS);
      try {
        return await this.attempt(this.open(host, ip, port), limitMs, handshake);
      } catch (error) {
        const failure = error instanceof DialError ?
          error : new DialError("unreachable", (error as Error).message);
        if (failure.kind === "unauthorized" || failure.kind === "protocol") throw failure;
        failures.set(ip, failure);
      }
    }
    throw summarize(failures);
  }

  /** Resolves when all sockets are closed. */
  async close(): Promise<void> {
    this.isClosed = true;
    await Promise.all([...this.sockets].map(([tcp, socket]) => new Promise((resolve) => {
      tcp.once("close", resolve);
      socket.destroy();
    })));
  }

  private open(host: string, ip: string, port: number): Socket {
    const tcp = connectTcp({ host: ip, port }).setNoDelay(true).unref();
    const socket = this.credentials === undefined ? tcp : connectTls({
      socket: tcp,
      servername: isIP(host) ? undefined : host,
      secureContext: this.credentials.context(),
      rejectUnauthorized: true,
      checkServerIdentity: (_, certificate) =>
        checkServerIdentity(host.replace(/%.*/, ""), certificate),
    });
    transports.set(socket, tcp);
    // On Node 18, a TLS socket never reports that it has closed after a reset. The TCP socket does.
    this.sockets.set(tcp, socket);
    tcp.once("close", () => this.sockets.delete(tcp));
    return socket;
  }

  private attempt<T>(socket: Socket, connectMs: number, handshake: Handshake<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      let kind: FailureKind = "unreachable";
      let silence = "connection timed out";
      let leftMs = connectMs;
      let isOver = false;
      let isConnected = false;
      const { stepMs } = this;
      // Counting ticks instead of time means that a blocked event loop does not use up the limit.
      const ticker = setInterval(() => {
        leftMs -= TICK_MS;
        if (leftMs > 0) return;
        if (this.credentials && isConnected) this.stepMs = Math.min(2 * stepMs, TLS_STEP_MAX_MS);
        fail(new DialError(kind, silence, true));
      }, TICK_MS).unref();
      const succeed = (result: T): void => {
        isOver = true;
        this.stepMs = STEP_MS;
        clearInterval(ticker);
        resolve(result);
      };
      const fail = (error: unknown): void => {
        if (isOver) return;
        isOver = true;
        clearInterval(ticker);
        socket.destroy();
        reject(error);
      };
      socket.on("error", (error) => {
        const mismatch = socket instanceof TLSSocket ? explainMismatch(error, socket) : undefined;
        if (mismatch) fail(new DialError("tls_mismatch", mismatch));
        else fail(new DialError(kind, describeSocketError(error)));
      });
      // The delay lets a handshake succeed whose response ends with the connection.
      socket.once("close", () => setImmediate(
        () => fail(new DialError(kind, "connection closed by the node"))));
      socket.once("connect", () => {
        silence = "no response";
        isConnected = true;
        leftMs = stretched(stepMs);
      });
      socket.once(socket instanceof TLSSocket ? "secureConnect" : "connect", () => {
        kind = "other_protocol";
        leftMs = stretched(stepMs);
        handshake(socket).then(succeed, fail);
      });
    });
  }
}
