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
  /** The reason for a switch that has not been reported yet. */
  private switchReason: string | undefined;
  private readonly alarm = new Alarm((time) => this.check(time));

  constructor(
    private readonly onChange: (state: ClientState, reason: string, isSwitch: boolean) => void,
  ) {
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

  /** A switch is reported when the new cluster serves the client, or when the state changes. */
  onSwitch(reason: string): void {
    this.switchReason = reason;
  }

  close(): void {
    this.switchReason = undefined;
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
    const { switchReason } = this;
    const endsSwitch = state === "connected" && switchReason !== undefined;
    if ((this.state === state && !endsSwitch) || this.state === "closed") return;
    this.state = state;
    this.switchReason = undefined;
    if (state === "unavailable") this.outages++;
    this.onChange(state, switchReason ?? reason, switchReason !== undefined);
  }
}
