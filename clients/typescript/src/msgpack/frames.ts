// Splits a byte stream into msgpack objects, in time linear in the input however it is chunked.

import { decodeValidated } from "./decode";

/** The stream is malformed or exceeds a limit. The reader cannot be used afterwards. */
export class FrameError extends Error {
  /** @param head With `too_large`, the first bytes of the object. */
  constructor(
    readonly reason: "malformed" | "too_deep" | "too_large",
    message: string,
    readonly head = new Uint8Array(),
  ) {
    super(message);
    this.name = "FrameError";
  }
}

export interface FrameLimits {
  /** The maximum size of one object. Default: 64 MiB, the limit of a response. */
  bytesMax?: number;
  /** The maximum nesting of arrays and maps. Default: 72, the limit of an RPC message. */
  depthMax?: number;
}

/** For the codes 0xc0 to 0xdf: the width of the length field. */
const LENGTH_WIDTH = Uint8Array.of(
  0, 0, 0, 0, 1, 2, 4, 1, 2, 4, 0, 0, 0, 0, 0, 0,
  0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 2, 4, 2, 4, 2, 4);
/** For the same codes: the size of the content that the length field does not count. */
const FIXED_SIZE = Uint8Array.of(
  0, 0, 0, 0, 0, 0, 0, 1, 1, 1, 4, 8, 1, 2, 4, 8,
  1, 2, 4, 8, 2, 3, 5, 9, 17, 0, 0, 0, 0, 0, 0, 0);
const EMPTY = Buffer.alloc(0);

/** Memory grows with the bytes received, never with the sizes that headers declare. */
export class FrameReader {
  private readonly bytesMax: number;
  private readonly depthMax: number;
  /** The first `heldSize` bytes are the start of an incomplete object. */
  private held: Buffer = EMPTY;
  private heldSize = 0;
  /** The previous `held`, until it is collected. Growing a new one costs more than a read. */
  private spare: WeakRef<Buffer> | undefined = undefined;
  /** Where scanning resumes, from the start of the object. It may be beyond the input so far. */
  private scanned = 0;
  /** How many items remain in each open container. The first entry stands for the object. */
  private readonly remaining: number[] = [1];
  /** The sum of `remaining`. Each of these items needs at least one byte. */
  private owed = 1;

  constructor(limits: FrameLimits = {}) {
    this.bytesMax = limits.bytesMax ?? 64 * 1024 * 1024;
    this.depthMax = limits.depthMax ?? 72;
  }

  /**
   * Calls `onFrame` with each object that the chunk completes. The reader keeps no reference to
   * the chunk. If this method throws, discard the reader.
   *
   * @throws FrameError after delivering the objects that precede the fault.
   */
  push(chunk: Buffer, onFrame: (frame: unknown) => void): void {
    let input = chunk;
    if (this.heldSize > 0) {
      this.hold(chunk);
      input = this.held.subarray(0, this.heldSize);
    }
    let start = 0;
    while (start < input.length && this.scan(input, start)) {
      const frame = decodeValidated(input, start);
      start += this.scanned;
      this.scanned = 0;
      this.owed = this.remaining[0] = 1;
      onFrame(frame);
    }
    if (start === 0 && this.heldSize > 0) return;
    this.heldSize = 0;
    if (start < input.length) return this.hold(input.subarray(start));
    if (this.held !== EMPTY) this.spare = new WeakRef(this.held);
    this.held = EMPTY;
  }

  private hold(bytes: Buffer): void {
    const size = this.heldSize + bytes.length;
    if (this.held === EMPTY) this.held = this.spare?.deref() ?? EMPTY;
    if (size > this.held.length) {
      const larger = Buffer.allocUnsafe(Math.max(size, Math.min(size * 2, this.bytesMax)));
      this.held.copy(larger, 0, 0, this.heldSize);
      this.held = larger;
    }
    bytes.copy(this.held, this.heldSize);
    this.heldSize = size;
  }

  /** Continues to scan the object at `start`, and returns whether it is complete. */
  private scan(input: Buffer, start: number): boolean {
    const remaining = this.remaining;
    let at = start + this.scanned;
    while (this.owed > 0 && at < input.length) {
      const code = input[at];
      let size = 1;
      let children = -1;
      if (code >= 0xc0 && code < 0xe0) {
        if (code === 0xc1) throw new FrameError("malformed", "invalid msgpack type byte 0xc1");
        const width = LENGTH_WIDTH[code - 0xc0];
        if (at + width >= input.length) break;
        const length = width === 0 ? 0 : input.readUIntBE(at + 1, width);
        size += width + FIXED_SIZE[code - 0xc0];
        if (code < 0xdc) size += length;
        else children = code < 0xde ? length : 2 * length;
      } else if (code >= 0x80 && code < 0xc0) {
        if (code >= 0xa0) size += code & 0x1f;
        else children = code >= 0x90 ? code & 0x0f : 2 * (code & 0x0f);
      }
      at += size;
      this.owed--;
      remaining[remaining.length - 1]--;
      if (children >= 0) {
        if (remaining.length > this.depthMax) {
          throw new FrameError("too_deep", `message is nested deeper than ${this.depthMax} levels`);
        }
        remaining.push(children);
        this.owed += children;
      }
      if (at - start + this.owed > this.bytesMax) {
        throw new FrameError("too_large", `message exceeds the limit of ${this.bytesMax} bytes`,
          Uint8Array.from(input.subarray(start, start + 16)));
      }
      while (remaining.length > 1 && remaining[remaining.length - 1] === 0) remaining.pop();
    }
    this.scanned = at - start;
    return this.owed === 0 && at <= input.length;
  }
}
