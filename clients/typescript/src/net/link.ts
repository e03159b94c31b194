// Keeps a connection to one address: paces the attempts to open it, and replaces one that fails
// to serve.

import type { Socket } from "node:net";
import type { Call } from "../core/call";
import { Alarm, now } from "../core/clock";
import { reportsQuorum } from "../core/document";
import type { Settings } from "../core/options";
import { timing } from "../core/timing";
import { currentToken } from "../core/token";
import type { RukunError } from "../errors";
import type { Problem } from "../generated/api";
import { Connection, FROZEN } from "./connection";
import { Dialer, DialError } from "./dialer";
import { fetchCluster } from "./discovery";
import type { Protocol } from "./endpoints";

const RECONNECT_FIRST_MS = 20;
const RECONNECT_MAX_MS = 500;
/** More than one, because a load balancer may pick another node for the next attempt. */
const MISMATCH_ATTEMPTS = 3;
/** From this size on, a request would delay keepalives and other small requests. */
const LARGE_BYTES = 64 * 1024;
/** A node stops reading at 1024 requests in flight, so many long polls get other connections. */
const WAITS_SHARED_MAX = 128;
const WAITS_MAX = 900;
/** After this many failures of an additional connection, calls use the main one. */
const EXTRA_FAILURES_MAX = 2;

/** A RukunError means that the token could not be read. */
export type DialFailure = DialError | RukunError;

export interface LinkOwner {
  readonly settings: Settings;
  readonly dialer: Dialer;
  /** Returns undefined, or why the cluster document is unusable. */
  onDocument(document: unknown, from: Link): string | undefined;
  /** The link has no connection afterwards if its address is an HTTP port. */
  onDialed(link: Link, hasQuorum: boolean): void;
  onDialFailed(link: Link, failure: DialFailure): void;
  onDisconnected(link: Link, connection: Connection, why: string, calls: Call[]): void;
  onResponse(
    call: Call, problem: Problem | undefined, result: unknown, from: Connection, link: Link): void;
  onEvent(event: Record<string, unknown>, from: Connection): void;
  /** Whether only this node advertises the address, so that dialing again cannot reach another. */
  isDedicated(address: string, node: string): boolean;
}

interface Greeting {
  /** An HTTP port yields a cluster document, but no connection. */
  connection: Connection | undefined;
  hasQuorum: boolean;
}

export class Link {
  /** Set while the link is ready for requests. */
  connection: Connection | undefined;
  /** Since when the address has been unreachable. */
  downSince: number | undefined;
  protocol: Protocol = "rpc";
  /** Whether the user gave this address. It can then lead to an RPC or an HTTP port. */
  isEndpoint = false;
  isDialing = false;
  /** Whether the latest attempt failed because the node rejected the token. */
  isUnauthorized = false;
  /** By its last document, and another node may be at its address. It can still write to Redis. */
  lacksQuorum = false;
  /** Since when the connection has failed to serve. */
  failingSince: number | undefined;
  /** How many connections in a row were closed because they failed to serve. */
  private departures = 0;
  private readonly departure = new Alarm((time) => this.leave(time));
  /** The IP address of the latest connection, and of the latest one that failed to serve. */
  private ip: string | undefined;
  private leftIp: string | undefined;
  private isClosed = false;
  private isProbing = false;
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
    this.dial().then((greeting) => this.dialed(greeting), (failure) => this.failed(failure));
  }

  /** Like `connect`, but tries both protocols. A stalled node looks like a port of the other one. */
  probe(time: number): void {
    if (this.connection || this.isDialing) return;
    this.isProbing = true;
    this.connect(time);
  }

  /** Records a sign that the node works. */
  onServed(): void {
    this.failingSince = undefined;
    this.departures = 0;
  }

  /** Records a sign that the node is cut off from its cluster. */
  onNotServed(): void {
    if (!this.connection) return;
    this.failingSince ??= now();
    this.departure.set(this.leaveAt);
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
    if (extra.connection || extra.failures <= EXTRA_FAILURES_MAX) return extra.connection;
    // The main connection must keep room for releases and keepalives.
    const isFull = call.isWait && (this.connection?.waitCount ?? 0) >= WAITS_MAX;
    return isFull ? undefined : this.connection;
  }

  close(): void {
    for (const link of this.family) {
      link.isClosed = true;
      link.departure.stop();
      link.connection?.close("connection closed by the client");
    }
  }

  private get leaveAt(): number {
    return (this.failingSince ?? Infinity) +
      Math.min(timing.leaveFirstMs * 2 ** this.departures, timing.leaveMaxMs);
  }

  /** Dials again, so that a load balancer or the name's next address can lead to another node. */
  private leave(time: number): void {
    if (time < this.leaveAt) return this.departure.set(this.leaveAt);
    const node = this.connection?.node;
    if (node === undefined || this.owner.isDedicated(this.address, node)) return;
    this.departures++;
    this.leftIp = this.ip;
    for (const { connection } of this.family) {
      if (connection?.node === node) connection.close(`${node} cannot reach its cluster`);
    }
    this.retryAt = 0;
    this.connect(time);
  }

  private async dial(): Promise<Greeting> {
    const { dialer, settings } = this.owner;
    const dialWith = (token: string | undefined): Promise<Greeting> => dialer.dial(
      this.address, this.failures === 0, (socket) => this.handshake(socket, token), this.leftIp);
    const token = await currentToken(settings.token);
    try {
      return await dialWith(token);
    } catch (failure) {
      if ((failure as DialError).kind !== "unauthorized") throw failure;
      const newer = await currentToken(settings.token);
      if (newer === token) throw failure;
      return await dialWith(newer);
    }
  }

  private async handshake(socket: Socket, token: string | undefined): Promise<Greeting> {
    this.ip = socket.remoteAddress;
    const connection = this.protocol === "rpc" ?
      new Connection(socket, this.owner.settings, token, this === this.main?.large) : undefined;
    const document = await (connection?.hello() ?? fetchCluster(socket, this.address, token));
    const problem = this.owner.onDocument(document, this);
    if (problem !== undefined) throw new DialError("unreachable", problem);
    return { connection, hasQuorum: reportsQuorum(document) };
  }

  private dialed({ connection, hasQuorum }: Greeting): void {
    if (this.isClosed) connection?.close("connection closed by the client");
    if (connection?.isClosed) {
      return this.failed(new DialError("unreachable", "connection closed by the node"));
    }
    this.isDialing = this.isProbing = false;
    this.isUnauthorized = false;
    this.mismatches = 0;
    if (connection) this.adopt(connection);
    else this.retryAt = now() + RECONNECT_MAX_MS;
    this.owner.onDialed(this, hasQuorum);
  }

  private adopt(connection: Connection): void {
    const { owner } = this;
    this.connection = connection;
    this.hasSpokenRpc = true;
    this.downSince = undefined;
    this.failures = 0;
    connection.handler = {
      onResponse: (call, problem, result) =>
        owner.onResponse(call, problem, result, connection, this),
      onEvent: owner.onEvent.bind(owner),
      // A ping can be stuck behind a large request, so the main connection checks the node too.
      onSilence: () => this.main?.connection?.ping(),
      onClose: (why, calls) => {
        this.connection = this.failingSince = undefined;
        this.lacksQuorum = false;
        this.backOff();
        owner.onDisconnected(this, connection, why, calls);
        if (why === FROZEN) for (const link of this.family) link.connection?.close(why);
      },
    };
  }

  private failed(failure: DialFailure): void {
    const kind = failure instanceof DialError ? failure.kind : undefined;
    const triesAgain = this.isProbing && kind === "other_protocol";
    this.isDialing = this.isProbing = false;
    this.isUnauthorized = kind === "unauthorized";
    this.mismatches = kind === "tls_mismatch" ? this.mismatches + 1 : 0;
    if (kind === "other_protocol" && this.isEndpoint && !this.hasSpokenRpc) {
      this.protocol = this.protocol === "rpc" ? "http" : "rpc";
    }
    this.backOff();
    this.owner.onDialFailed(this, failure);
    if (triesAgain) this.connect(this.retryAt);
  }

  private backOff(): void {
    const time = now();
    const delayMs = Math.min(RECONNECT_FIRST_MS * 2 ** this.failures++, RECONNECT_MAX_MS);
    this.retryAt = time + delayMs * (1 + Math.random()) / 2;
    this.downSince ??= time;
  }
}
