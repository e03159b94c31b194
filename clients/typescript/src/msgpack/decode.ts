// Builds JavaScript values from msgpack that FrameReader has already validated.

/** A msgpack extension. Rukun's SDKs write none, but another client may have stored one. */
export class Extension {
  constructor(readonly type: number, readonly data: Uint8Array) {}
}

/** Field names repeat in every response, so short ASCII keys are cached by their hash. */
const KEY_CACHE_SLOTS = 1024;
const keyCache: string[] = new Array<string>(KEY_CACHE_SLOTS).fill("");

class Decoder {
  constructor(private readonly buffer: Buffer, private at: number) {}

  value(): unknown {
    const buffer = this.buffer;
    const code = buffer[this.at++];
    if (code < 0x80) return code;
    if (code < 0x90) return this.map(code & 0x0f);
    if (code < 0xa0) return this.array(code & 0x0f);
    if (code < 0xc0) return this.string(code & 0x1f);
    if (code >= 0xe0) return code - 0x100;
    switch (code) {
      case 0xc0: return null;
      case 0xc2: return false;
      case 0xc3: return true;
      case 0xc4: case 0xc5: case 0xc6: return this.bytes(this.unsigned(1 << (code - 0xc4)));
      case 0xc7: case 0xc8: case 0xc9: return this.extension(this.unsigned(1 << (code - 0xc7)));
      case 0xca: return buffer.readFloatBE(this.skip(4));
      case 0xcb: return buffer.readDoubleBE(this.skip(8));
      case 0xcc: case 0xcd: case 0xce: return this.unsigned(1 << (code - 0xcc));
      case 0xcf: return this.integer64(false);
      case 0xd0: return buffer.readInt8(this.skip(1));
      case 0xd1: return buffer.readInt16BE(this.skip(2));
      case 0xd2: return buffer.readInt32BE(this.skip(4));
      case 0xd3: return this.integer64(true);
      case 0xd9: case 0xda: case 0xdb: return this.string(this.unsigned(1 << (code - 0xd9)));
      case 0xdc: case 0xdd: return this.array(this.unsigned(2 << (code - 0xdc)));
      case 0xde: case 0xdf: return this.map(this.unsigned(2 << (code - 0xde)));
      default: return this.extension(1 << (code - 0xd4));
    }
  }

  /** Advances by `size` bytes and returns their offset. */
  private skip(size: number): number {
    this.at += size;
    return this.at - size;
  }

  private unsigned(width: number): number {
    return this.buffer.readUIntBE(this.skip(width), width);
  }

  private integer64(isSigned: boolean): number | bigint {
    const buffer = this.buffer;
    const at = this.skip(8);
    const high = isSigned ? buffer.readInt32BE(at) : buffer.readUInt32BE(at);
    const value = high * 0x100000000 + buffer.readUInt32BE(at + 4);
    if (Number.isSafeInteger(value)) return value;
    return isSigned ? buffer.readBigInt64BE(at) : buffer.readBigUInt64BE(at);
  }

  /** Returns a copy, because the reader reuses its buffer. */
  private bytes(size: number): Uint8Array {
    return new Uint8Array(this.buffer.subarray(this.skip(size), this.at));
  }

  private extension(size: number): Extension {
    return new Extension(this.buffer.readInt8(this.skip(1)), this.bytes(size));
  }

  /** Invalid UTF-8 is returned as bytes. An error would fail unrelated calls on the connection. */
  private string(size: number): string | Uint8Array {
    const start = this.skip(size);
    const text = this.buffer.toString("utf8", start, this.at);
    if (!text.includes("\ufffd")) return text;
    const original = this.buffer.subarray(start, this.at);
    return original.equals(Buffer.from(text)) ? text : new Uint8Array(original);
  }

  private key(): unknown {
    const buffer = this.buffer;
    const size = buffer[this.at] - 0xa0;
    if (size < 0 || size > 31) return this.value();
    const start = this.at + 1;
    let hash = size;
    for (let i = 0; i < size; i++) hash = (Math.imul(hash, 31) + buffer[start + i]) | 0;
    const slot = hash & (KEY_CACHE_SLOTS - 1);
    const cached = keyCache[slot];
    let same = cached.length === size;
    for (let i = 0; same && i < size; i++) same = cached.charCodeAt(i) === buffer[start + i];
    this.at = start;
    if (same) {
      this.skip(size);
      return cached;
    }
    const key = this.string(size);
    if (typeof key === "string" && key.length === size) keyCache[slot] = key;
    return key;
  }

  private array(count: number): unknown[] {
    const items: unknown[] = [];
    for (let i = 0; i < count; i++) items.push(this.value());
    return items;
  }

  /** Returns a plain object, or a Map if a key is not a string. */
  private map(count: number): unknown {
    const fields: Record<string, unknown> = {};
    for (let i = 0; i < count; i++) {
      const key = this.key();
      const value = this.value();
      if (typeof key !== "string") {
        const entries = new Map<unknown, unknown>(Object.entries(fields)).set(key, value);
        while (++i < count) entries.set(this.value(), this.value());
        return entries;
      }
      if (key === "__proto__") {
        Object.defineProperty(fields, key,
          { value, enumerable: true, writable: true, configurable: true });
      } else fields[key] = value;
    }
    return fields;
  }
}

/** @internal Decodes the object at `start`, which must be complete and valid. */
export function decodeValidated(buffer: Buffer, start: number): unknown {
  return new Decoder(buffer, start).value();
}
