// Tracks the read position, a session consistency token of the form HISTORY:GROUP=INDEX,...

const GROUP_MAX = 256;
const PREFIX_LENGTH_MAX = 17;
const ZERO = "0".charCodeAt(0);
const EQUALS = "=".charCodeAt(0);
const COMMA = ",".charCodeAt(0);

/**
 * The newest state that the client has seen of each group. Later reads are never older.
 *
 * The grant of a lock is a barrier: the next cache read in each group sends no position, which
 * makes it linearizable. The position in its response then covers the writes of earlier holders.
 */
export class Positions {
  /** The history, with its colon. */
  private prefix = "";
  private readonly indexes = new Float64Array(GROUP_MAX + 1);
  /** The number of locks acquired so far, and how many of them each group's index covers. */
  private grants = 0;
  private readonly covered = new Float64Array(GROUP_MAX + 1);

  granted(): void {
    this.grants++;
  }

  /** The barrier that the next cache read in this group has to pass, or 0. */
  barrierFor(group: number): number {
    return this.covered[group] < this.grants ? this.grants : 0;
  }

  /** Records that the position of such a read has been merged. */
  pass(group: number, barrier: number): void {
    if (this.covered[group] < barrier) this.covered[group] = barrier;
  }

  merge(position: string): void {
    const start = position.indexOf(":") + 1;
    if (start === 0 || start > PREFIX_LENGTH_MAX) return;
    if (start !== this.prefix.length || !position.startsWith(this.prefix)) {
      // The cluster was restored or replaced, so the old indexes mean nothing.
      this.prefix = position.slice(0, start);
      this.indexes.fill(0);
    }
    let group = 0;
    let number = 0;
    for (let at = start; at <= position.length; at++) {
      const code = at < position.length ? position.charCodeAt(at) : COMMA;
      if (code === EQUALS) group = number;
      else if (code === COMMA && number > this.indexes[group]) this.indexes[group] = number;
      number = code === EQUALS || code === COMMA ? 0 : number * 10 + (code - ZERO);
    }
  }

  clear(): void {
    this.indexes.fill(0);
  }

  /** The position to send with a read of this group, if the client has seen the group. */
  of(group: number): string | undefined {
    const index = this.indexes[group];
    return index > 0 ? `${this.prefix}${group}=${index}` : undefined;
  }
}
