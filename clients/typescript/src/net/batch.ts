// Collects outgoing messages, so that one system call sends many.

import { encode } from "../msgpack/encode";

const CHUNK_BYTES = 64 * 1024;
/** Enough for the envelope and the common fields, apart from the method and the position. */
const OVERHEAD_BYTES = 224;

function pack(...values: unknown[]): Uint8Array {
  return Buffer.concat(values.map((value) => encode(value).bytes));
}

const DEADLINE_KEY = pack("deadline_ms");
const FIRST_UNANSWERED_KEY = pack("first_unanswered");
const POSITION_KEY = pack("position");
const STALE_READ = pack("consistency", "position");
const NO_FORWARDING = pack("forward", false);

/** The fields that the client adds to those of the operation. They can differ between attempts. */
export interface CommonFields {
  deadlineMs: number;
  /** 0 sends no request ID. */
  seq: number;
  firstUnanswered: number;
  position: string | undefined;
  mayBeStale: boolean;
  mayForward: boolean;
}

export class Batch {
  private readonly clientAndSeqKey: Uint8Array;
  private buffer = Buffer.alloc(0);
  /** The bytes before `start` belong to the socket, and are never overwritten. */
  private start = 0;
  private end = 0;
  private full: Uint8Array[] = [];

  constructor(clientId: string) {
    this.clientAndSeqKey = pack("client", clientId, "seq");
  }

  message(value: unknown): void {
    const { bytes } = encode(value);
    this.reserve(bytes.length);
    this.raw(bytes);
  }

  /**
   * Appends `[0, id, method, [fields]]`, unless it is larger than `bytesMax`. Returns its size.
   *
   * @param map The operation's own fields, as a msgpack map with fewer than 65,536 entries.
   */
  request(
    id: number, method: string, map: Uint8Array, common: CommonFields, bytesMax: number,
  ): number {
    const { seq, position, mayForward } = common;
    const mayBeStale = common.mayBeStale && position !== undefined;
    this.reserve(OVERHEAD_BYTES + method.length + map.length + (position?.length ?? 0));
    const { buffer, end: first } = this;
    buffer[this.end++] = 0x94;
    buffer[this.end++] = 0;
    this.unsigned(id);
    this.ascii(method);
    buffer[this.end++] = 0x91;

    // A map16 header replaces the original one. The map is copied so that its entries follow it.
    const isShort = map[0] !== 0xde;
    const count = (isShort ? map[0] & 0x0f : map[1] << 8 | map[2]) +
      1 + (seq > 0 ? 3 : 0) + (position === undefined ? 0 : 1) + (mayForward ? 0 : 1) +
      (mayBeStale ? 1 : 0);
    const header = this.end;
    if (isShort) this.end += 2;
    this.raw(map);
    buffer[header] = 0xde;
    buffer[header + 1] = count >> 8;
    buffer[header + 2] = count;

    this.raw(DEADLINE_KEY);
    this.unsigned(common.deadlineMs);
    if (seq > 0) {
      this.raw(this.clientAndSeqKey);
      this.unsigned(seq);
      this.raw(FIRST_UNANSWERED_KEY);
      this.unsigned(common.firstUnanswered);
    }
    if (position !== undefined) {
      this.raw(POSITION_KEY);
      this.ascii(position);
    }
    if (mayBeStale) this.raw(STALE_READ);
    if (!mayForward) this.raw(NO_FORWARDING);
    const size = this.end - first;
    if (size > bytesMax) this.end = first;
    return size;
  }

  /** Returns what has been appended since the last call. */
  take(): Uint8Array[] {
    this.seal();
    const chunks = this.full;
    this.full = [];
    if (this.buffer.length > CHUNK_BYTES) this.replaceBuffer(0);
    return chunks;
  }

  private seal(): void {
    if (this.end > this.start) this.full.push(this.buffer.subarray(this.start, this.end));
    this.start = this.end;
  }

  private reserve(size: number): void {
    if (this.end + size <= this.buffer.length) return;
    this.seal();
    this.replaceBuffer(Math.max(size, CHUNK_BYTES));
  }

  private replaceBuffer(size: number): void {
    this.buffer = Buffer.allocUnsafeSlow(size);
    this.start = this.end = 0;
  }

  private raw(bytes: Uint8Array): void {
    this.buffer.set(bytes, this.end);
    this.end += bytes.length;
  }

  private unsigned(value: number): void {
    const buffer = this.buffer;
    const isWide = value > 0xffffffff;
    buffer[this.end++] = isWide ? 0xcf : 0xce;
    if (isWide) this.end = buffer.writeUInt32BE(Math.floor(value / 0x100000000), this.end);
    this.end = buffer.writeUInt32BE(value >>> 0, this.end);
  }

  /** The text has fewer than 256 characters. */
  private ascii(text: string): void {
    const buffer = this.buffer;
    let at = this.end;
    buffer[at++] = 0xd9;
    buffer[at++] = text.length;
    for (let i = 0; i < text.length; i++) buffer[at++] = text.charCodeAt(i);
    this.end = at;
  }
}
