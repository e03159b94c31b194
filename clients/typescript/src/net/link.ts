// Keeps a connection to one address, and paces the attempts to open it.

import type { Socket } from "node:net";
import type { Call } from "../core/call";
import { now } from "../core/clock";
import type { Settings } from "../core/options";
import type { Problem } from "../generated/api";
import { Connection, FROZEN } from "./connection";
import { Dialer, DialError } from "./dialer";
import { fetchCluster } from "./discovery";
import type { Protocol } from "./endpoints";

const RECONNECT_FIRST_MS = 20;
const RECONNECT_MAX_MS = 1000;
/** More than one, because a load balancer may pick another node for the next attempt. */
const MISMATCH_ATTEMPTS = 3;
/** From this size on, a request would delay keepalives and other small requests. */
const LARGE_BYTES = 64 * 1024;
/** A node stops reading at 1024 requests in flight, so many long polls get other connections. */
const WAITS_SHARED_MAX = 128;
const WAITS_MAX = 900;
/** After this many failures of an additional connection, calls use the main one. */
const EXTRA_FAILURES_MAX = 2;

export interface LinkOwner {
  readonly settings: Settings;
  readonly dialer: Dialer;
  /** Returns undefined, or why the cluster document is unusable. */
  onDocument(document: unknown, from: Link): string | undefined;
  onDialed(link: Link, failure: DialError | undefined): void;
  onDisconnected(link: Link, why: string, calls: Call[]): void;
  onResponse(call: Call, problem: Problem | undefined, result: unknown, from: Connection): void;
  onEvent(event: Record<string, unknown>, from: Connection): void;
}

export class Link {
  /** Set while the link is ready for requests. */
  connection: Connection | undefined;
  /** Since when the address has been unreachable. */
  downSince: number | undefined;
  protocol: Protocol = "rpc";
  /** Whether the user gave this address. It can then lead to an RPC or an HTTP port. */
  isEndpoint = false;
  /** Whether this address has led to the client's cluster. */
  wasMember = false;
  private isDialing = false;
  private isClosed = false;
  private hasSpokenRpc = false;
  private retryAt = 0;
  private failures = 0;
  private mismatches = 0;
  private large: Link | undefined;
  private readonly waits: Link[] = [];

  /** @param main Set for an additional connection to the same address. */
  constructor(
    readonly address: string, private readonly owner: LinkOwner, private readonly main?: Link,
  ) {}

  /** Whether the TLS settings of the client and the node certainly do not fit. */
  get isMismatched(): boolean {
    return this.mismatches >= MISMATCH_ATTEMPTS;
  }

  /** This link and its additional ones. */
  get family(): Link[] {
    return [this, ...this.waits, ...this.large ? [this.large] : []];
  }

  /** Starts to connect, unless the link is connected or the last attempt was too recent. */
  connect(time: number): void {
    if (this.connection || this.isDialing || this.isClosed || time < this.retryAt) return;
    this.isDialing = true;
    this.downSince ??= time;
    this.owner.dialer.dial(this.address, this.failures === 0, (socket) => this.handshake(socket))
      .then((connection) => this.dialed(connection), (failure) => this.failed(failure));
  }

  /** The connection for a call. Undefined while an additional one is being opened. */
  connectionFor(call: Call, time: number): Connection | undefined {
    let extra: Link | undefined;
    if (call.body.bytes.length >= LARGE_BYTES) {
      extra = this.large ??= new Link(this.address, this.owner, this);
    } else if (call.isWait && (this.connection?.waitCount ?? 0) >= WAITS_SHARED_MAX) {
      extra = this.waits.find(({ connection }) => !connection || connection.waitCount < WAITS_MAX);
      if (!extra) this.waits.push(extra = new Link(this.address, this.owner, this));
    }
    if (!extra) return this.connection;
    extra.connect(time);
    return extra.connection ?? (extra.failures > EXTRA_FAILURES_MAX ? this.connection : undefined);
  }

  close(): void {
    for (const link of this.family) {
      link.isClosed = true;
      link.connection?.close("connection closed by the client");
    }
  }

  /** An HTTP port yields a cluster document, but no connection. */
  private async handshake(socket: Socket): Promise<Connection | undefined> {
    const { settings } = this.owner;
    const connection = this.protocol === "rpc" ?
      new Connection(socket, settings, this === this.main?.large) : undefined;
    const document = await (connection?.hello() ??
      fetchCluster(socket, this.address, settings.token));
    const problem = this.owner.onDocument(document, this);
    if (problem !== undefined) throw new DialError("unreachable", problem);
    return connection;
  }

  private dialed(connection: Connection | undefined): void {
    if (this.isClosed) connection?.close("connection closed by the client");
    if (connection?.isClosed) {
      return this.failed(new DialError("unreachable", "connection closed by the node"));
    }
    this.isDialing = false;
    this.mismatches = 0;
    if (connection) this.adopt(connection);
    else this.retryAt = now() + RECONNECT_MAX_MS;
    this.owner.onDialed(this, undefined);
  }

  private adopt(connection: Connection): void {
    const { owner } = this;
    this.connection = connection;
    this.hasSpokenRpc = true;
    this.downSince = undefined;
    this.failures = 0;
    connection.handler = {
      onResponse: owner.onResponse.bind(owner),
      onEvent: owner.onEvent.bind(owner),
      // A ping can be stuck behind a large request, so the main connection checks the node too.
      onSilence: () => this.main?.connection?.ping(),
      onClose: (why, calls) => {
        this.connection = undefined;
        this.backOff();
        owner.onDisconnected(this, why, calls);
        if (why === FROZEN) for (const link of this.family) link.connection?.close(why);
      },
    };
  }

  private failed(failure: DialError): void {
    this.isDialing = false;
    this.mismatches = failure.kind === "tls_mismatch" ? this.mismatches + 1 : 0;
    if (failure.kind === "other_protocol" && this.isEndpoint && !this.hasSpokenRpc) {
      this.protocol = this.protocol === "rpc" ? "http" : "rpc";
    }
    this.backOff();
    this.owner.onDialed(this, failure);
  }

  private backOff(): void {
    const time = now();
    const delayMs = Math.min(RECONNECT_FIRST_MS * 2 ** this.failures++, RECONNECT_MAX_MS);
    this.retryAt = time + delayMs * (1 + Math.random()) / 2;
    this.downSince ??= time;
  }
}
