// Discovers the cluster, keeps the topology current, and picks the connection for each call.

import { RukunError } from "../errors";
import type { Problem } from "../generated/api";
import type { Connection } from "../net/connection";
import { Dialer, DialError } from "../net/dialer";
import { Link, LinkOwner } from "../net/link";
import { Credentials } from "../net/tls";
import type { Call } from "./call";
import { Alarm, now } from "./clock";
import type { Settings } from "./options";
import { Topology } from "./topology";

/** The time between refreshes of the topology: while calls cannot proceed, and otherwise. */
const REFRESH_URGENT_MS = 40;
const REFRESH_PERIOD_MS = 5000;
/** If the leader is unreachable for this long, another node forwards the requests. */
const FORWARD_AFTER_MS = 500;
const REFRESH_FORWARDING_MS = 1000;

export interface CallHandler {
  onResponse(call: Call, problem: Problem | undefined, result: unknown, from: Connection): void;
  onConnectionLost(call: Call, why: string): void;
  onUnauthorized(why: string): void;
  /** The topology or the set of connections has changed. */
  onChange(): void;
}

export interface EventHandler {
  onEvent(event: Record<string, unknown>, from: Connection): void;
  /** The topology or the set of connections has changed. */
  onChange(): void;
}

export class Cluster implements LinkOwner {
  readonly topology = new Topology();
  readonly dialer: Dialer;
  events: EventHandler | undefined;
  /** Why the last connection attempt failed. */
  lastFailure: string | undefined;
  private hasMismatch = false;
  private readonly links = new Map<string, Link>();
  private readonly refresher = new Alarm((time) => this.refresh(time));
  /** The connections with a `cluster.info` request in flight. */
  private readonly asking = new WeakSet<Connection>();
  private rotation = 0;
  private isInDoubt = false;
  private isClosed = false;
  private opening: { resolve(): void; reject(error: RukunError): void } | undefined;

  constructor(readonly settings: Settings, private readonly calls: CallHandler) {
    this.dialer = new Dialer(settings.tls && new Credentials(settings.tls));
    for (const { address, protocol } of settings.endpoints) {
      Object.assign(this.linkTo(address), { protocol, isEndpoint: true });
    }
  }

  /** Resolves once the topology is known. Rejects only if retrying is pointless. */
  open(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.opening = { resolve, reject };
      this.refresh(now());
    });
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.refresher.stop();
    for (const link of this.links.values()) link.close();
    await this.dialer.close();
  }

  get connections(): Connection[] {
    return [...this.links.values()].flatMap((link) => link.family)
      .flatMap(({ connection }) => connection ?? []);
  }

  /** The connection to the leader of a group, if it is open. */
  leaderConnection(group: number): Connection | undefined {
    const leader = this.topology.leaderOf(group);
    return leader && this.links.get(leader.rpc)?.connection;
  }

  /** Returns the connection for the call's next attempt, or undefined if it has to wait. */
  route(call: Call, time: number): Connection | undefined {
    call.group = call.info.route === "zero" ? 0 : call.slots && this.topology.groupOf(call.slots);
    call.mayForward = call.group === undefined;
    const link = call.group === undefined ?
      this.anyLink() : this.linkToLeader(call, call.group, time);
    if (!link) this.doubt(time + REFRESH_URGENT_MS);
    return link?.connectionFor(call, time);
  }

  /** Refreshes the topology by `time`, because it may be out of date. */
  doubt(time: number): void {
    this.isInDoubt = true;
    this.refresher.set(time);
  }

  onDocument(document: unknown, from: Link): string | undefined {
    const problem = this.topology.update(document, from);
    if (problem !== undefined || this.isClosed) return problem;
    from.wasMember = true;
    const advertised = new Set([...this.topology.members.values()].map(({ rpc }) => rpc));
    for (const address of advertised) this.linkTo(address).protocol = "rpc";
    for (const [address, link] of this.links) {
      if (advertised.has(address) || link.isEndpoint) continue;
      this.links.delete(address);
      link.close();
    }
    return undefined;
  }

  onDialed(link: Link, failure: DialError | undefined): void {
    if (this.isClosed) return;
    if (!failure) {
      this.opening?.resolve();
      this.opening = undefined;
      return this.changed();
    }
    let why = `${link.address}: ${failure.message}`;
    if (failure.kind === "unauthorized" && !why.includes("RUKUN_TOKEN")) {
      why += "; set RUKUN_TOKEN to a valid token";
    }
    // While opening, an endpoint that is down must not hide a TLS problem of another one.
    const isMismatch = failure.kind === "tls_mismatch";
    if (isMismatch || !this.hasMismatch || !this.opening) this.lastFailure = why;
    this.hasMismatch ||= isMismatch;
    if (failure.kind === "unauthorized") this.calls.onUnauthorized(why);
    if (failure.kind === "unauthorized" || failure.kind === "protocol") {
      this.opening?.reject(new RukunError(failure.kind, why));
    } else if ([...this.links.values()].every(({ isMismatched }) => isMismatched)) {
      this.opening?.reject(new RukunError("connect", why));
    }
  }

  onDisconnected(link: Link, why: string, calls: Call[]): void {
    if (this.isClosed) return;
    this.lastFailure = `${link.address}: ${why}`;
    for (const call of calls) this.calls.onConnectionLost(call, this.lastFailure);
    this.refresher.set(now());
    this.changed();
  }

  onResponse(call: Call, problem: Problem | undefined, result: unknown, from: Connection): void {
    this.calls.onResponse(call, problem, result, from);
  }

  onEvent(event: Record<string, unknown>, from: Connection): void {
    this.events?.onEvent(event, from);
  }

  /** Follows the hint of a `not_leader` error. Returns whether it names a new leader. */
  redirect(group: number, leader: string): boolean {
    const isNew = this.topology.redirect(group, leader);
    if (isNew) this.events?.onChange();
    return isNew;
  }

  private changed(): void {
    this.events?.onChange();
    this.calls.onChange();
  }

  private linkTo(address: string): Link {
    let link = this.links.get(address);
    if (!link) this.links.set(address, link = new Link(address, this));
    return link;
  }

  private linkToLeader(call: Call, group: number, time: number): Link | undefined {
    const leader = this.topology.leaderOf(group);
    if (!leader) return undefined;
    const link = this.linkTo(leader.rpc);
    if (link.connection) {
      // Behind a load balancer, the leader's address can lead to another node.
      call.mayForward = link.connection.node !== leader.name;
      return link;
    }
    link.connect(time);
    if (!leader.isUp || time - (link.downSince ?? time) <= FORWARD_AFTER_MS) return undefined;
    // The other nodes can reach the leader although this client cannot, as behind NAT.
    call.mayForward = true;
    this.doubt(time + REFRESH_FORWARDING_MS);
    return this.anyLink();
  }

  private isMember({ connection }: Link): boolean {
    return connection !== undefined && this.topology.members.has(connection.node);
  }

  /** The connected links. Each refresh starts the order at another one. */
  private readyLinks(): Link[] {
    const ready = [...this.links.values()].filter(({ connection }) => connection);
    return [...ready.splice(this.rotation % ready.length), ...ready];
  }

  private anyLink(): Link | undefined {
    const ready = this.readyLinks();
    return ready.find((link) => this.isMember(link)) ?? ready[0];
  }

  private refresh(time: number): void {
    this.refresher.set(time + (this.topology.isKnown ? REFRESH_PERIOD_MS : REFRESH_URGENT_MS));
    this.rotation++;
    const ready = this.readyLinks();
    const idle = ready.find(({ connection }) => connection && !this.asking.has(connection));
    if (idle?.connection) this.askForTopology(idle, idle.connection);
    // A partitioned node reports an old topology, so in doubt the client connects to all nodes.
    const hasMember = ready.some((link) => this.isMember(link));
    for (const link of this.links.values()) {
      if (!hasMember || (this.isInDoubt && link.protocol === "rpc")) link.connect(time);
    }
    this.isInDoubt = false;
  }

  private askForTopology(link: Link, connection: Connection): void {
    this.asking.add(connection);
    connection.ask("cluster.info", {}, (problem, document) => {
      this.asking.delete(connection);
      if (problem) return;
      const why = this.onDocument(document, link);
      if (why === undefined) this.changed();
      else connection.close(why);
    });
  }
}
