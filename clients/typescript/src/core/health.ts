// Derives the state of a client from how long it has been in trouble.

import { Alarm, now } from "./clock";
import type { ClientState } from "./hooks";
import { timing } from "./timing";

export class Health {
  state: ClientState = "connecting";
  /** The latest cause of trouble. */
  reason = "no node has responded yet";
  /** Whether the client has seen a failure, and no sign of a working cluster since. */
  isTroubled = true;
  /** How often the client has become unavailable. */
  outages = 0;
  private troubledSince = now();
  private readonly alarm = new Alarm((time) => this.check(time));

  constructor(private readonly onChange: (state: ClientState, reason: string) => void) {
    this.check(this.troubledSince);
  }

  trouble(reason: string): void {
    this.reason = reason;
    if (this.isTroubled) return;
    this.isTroubled = true;
    this.troubledSince = now();
    this.check(this.troubledSince);
  }

  /** Ends the trouble, because this node has served a request or reported a quorum. */
  recover(node: string): void {
    if (!this.isTroubled) return;
    this.isTroubled = false;
    this.enter("connected", `${node} is serving requests`);
  }

  close(): void {
    this.alarm.stop();
    this.enter("closed", "client is closed");
  }

  private check(time: number): void {
    if (!this.isTroubled) return;
    const unavailableAt = this.troubledSince + timing.unavailableMs;
    if (time < unavailableAt) this.alarm.set(unavailableAt);
    else this.enter("unavailable", this.reason);
  }

  private enter(state: ClientState, reason: string): void {
    if (this.state === state || this.state === "closed") return;
    this.state = state;
    if (state === "unavailable") this.outages++;
    this.onChange(state, reason);
  }
}
