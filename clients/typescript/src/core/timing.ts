// The times of the connection model, which all SDKs share. Tests shorten them.

export const timing = {
  /** Trouble that lasts this long makes the client unavailable. */
  unavailableMs: 2000,
  /** How long a connection may fail to serve: at first, and at most after repeated failures. */
  leaveFirstMs: 1000,
  leaveMaxMs: 4000,
  /** How long the client's cluster must have been out of reach before it follows another one. */
  switchMs: 2000,
  /** The time between refreshes of the topology while the client is not in trouble. */
  refreshMs: 5000,
};
