// Writes msgpack. Objects are converted by the rules of JSON.stringify, except that whatever
// JSON.stringify would silently lose is rejected.

/** msgpack that was encoded earlier. The encoder copies it into its output. */
export class Encoded {
  /** `depth` is the nesting of its arrays and maps: 0 for a number, 1 for `[]`. */
  constructor(readonly bytes: Uint8Array, readonly depth: number) {}
}

export interface EncodeOptions {
  /** The maximum nesting of arrays and maps. Default: 72, the limit of an RPC message. */
  depthMax?: number;
  /** The maximum size of the output. Default: 64 MiB. */
  bytesMax?: number;
  /** Rejects what a node cannot convert to JSON: nested bytes, and keys that contain NUL. */
  jsonOnly?: boolean;
  /** What error messages call the input. Default: "value". */
  name?: string;
}

const SCRATCH_BYTES = 16 * 1024;
/** Below this length, a loop is faster than a call into Buffer's native code. */
const SHORT_STRING = 32;
const INT64_MIN = -(2n ** 63n);
const UINT64_MAX = 2n ** 64n - 1n;
const LONE_SURROGATE = /\p{Surrogate}/u;

/** Collects the path to the rejected part while the stack unwinds. */
class Rejection {
  readonly path: (string | number)[] = [];

  constructor(readonly kind: TypeErrorConstructor | RangeErrorConstructor, readonly why: string) {}

  toError(name: string): Error {
    const steps = this.path.reverse().map((step) =>
      typeof step === "number" ? `[${step}]` : `.${step.slice(0, 32)}`);
    const path = steps.slice(0, 8).join("") + (steps.length > 8 ? "..." : "");
    return new this.kind(`${name}${path}: ${this.why}`);
  }
}

function within(error: unknown, step: string | number): unknown {
  if (error instanceof Rejection) error.path.push(step);
  return error;
}

/** The built-in type of an object. Unlike instanceof, this works across realms, as in Jest. */
function typeOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}

/** Whether the value is a Uint8Array or a Buffer. */
export function isBytes(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value) && typeOf(value) === "Uint8Array";
}

class Encoder {
  size = 0;
  deepest = 0;
  private readonly depthMax: number;
  private readonly bytesMax: number;
  private readonly jsonOnly: boolean;

  constructor(public buffer: Buffer, options: EncodeOptions) {
    this.depthMax = options.depthMax ?? 72;
    this.bytesMax = options.bytesMax ?? 64 * 1024 * 1024;
    this.jsonOnly = options.jsonOnly ?? false;
  }

  value(value: unknown, depth: number): void {
    switch (typeof value) {
      case "string": return this.string(value);
      case "number": return this.number(value);
      case "boolean": return this.byte(value ? 0xc3 : 0xc2);
      case "bigint": return this.bigint(value);
      case "undefined": return this.byte(0xc0);
      case "object": return value === null ? this.byte(0xc0) : this.object(value, depth);
      default: throw new Rejection(TypeError, `cannot encode a ${typeof value}`);
    }
  }

  /** Appends `count` bytes and returns their offset. This may replace `this.buffer`. */
  private reserve(count: number): number {
    const at = this.size;
    this.size += count;
    if (this.size > this.bytesMax) {
      throw new Rejection(RangeError, `exceeds the limit of ${this.bytesMax} bytes`);
    }
    if (this.size > this.buffer.length) {
      const larger = Buffer.allocUnsafe(Math.max(this.size + 1024, this.buffer.length * 2));
      this.buffer.copy(larger, 0, 0, at);
      this.buffer = larger;
    }
    return at;
  }

  private byte(code: number): void {
    const at = this.reserve(1);
    this.buffer[at] = code;
  }

  /** Writes a type code and a big-endian integer of `width` bytes. */
  private head(code: number, width: number, value: number): void {
    const at = this.reserve(1 + width);
    const buffer = this.buffer;
    buffer[at] = code;
    for (let i = width; i > 0; i--, value >>= 8) buffer[at + i] = value;
  }

  /** Writes the 8-bit form `code`, or the 16-bit or 32-bit form that follows it. */
  private unsigned(code: number, value: number): void {
    if (value < 0x100) this.head(code, 1, value);
    else if (value < 0x10000) this.head(code + 1, 2, value);
    else this.head(code + 2, 4, value);
  }

  private number(value: number): void {
    if (!Number.isSafeInteger(value)) {
      if (!Number.isFinite(value)) {
        throw new Rejection(TypeError, `${value} has no JSON form; use null or a string`);
      }
      const at = this.reserve(9);
      this.buffer[at] = 0xcb;
      this.buffer.writeDoubleBE(value, at + 1);
    } else if (value >= -32 && value < 0x80) this.byte(value);
    else if (value > 0xffffffff || value < -0x80000000) {
      this.head(value < 0 ? 0xd3 : 0xcf, 4, Math.floor(value / 0x100000000));
      const at = this.reserve(4);
      this.buffer.writeUInt32BE(value >>> 0, at);
    } else if (value > 0) this.unsigned(0xcc, value);
    else if (value >= -0x80) this.head(0xd0, 1, value);
    else if (value >= -0x8000) this.head(0xd1, 2, value);
    else this.head(0xd2, 4, value);
  }

  private bigint(value: bigint): void {
    if (value < INT64_MIN || value > UINT64_MAX) {
      throw new Rejection(RangeError, "integer is outside -2^63 to 2^64-1; send it as a string");
    }
    if (Number.isSafeInteger(Number(value))) return this.number(Number(value));
    const at = this.reserve(9);
    this.buffer[at] = value < 0 ? 0xd3 : 0xcf;
    this.buffer.writeBigUInt64BE(BigInt.asUintN(64, value), at + 1);
  }

  private string(text: string): void {
    if (text.length < SHORT_STRING && this.shortAscii(text)) return;
    const size = Buffer.byteLength(text);
    if (size !== text.length && LONE_SURROGATE.test(text)) {
      throw new Rejection(TypeError, "string has a lone surrogate, which UTF-8 cannot " +
        "represent; was it cut in the middle of a character?");
    }
    if (size < 32) this.byte(0xa0 | size);
    else this.unsigned(0xd9, size);
    const at = this.reserve(size);
    this.buffer.write(text, at, size, "utf8");
  }

  /** Writes nothing and returns false if the text is not ASCII. */
  private shortAscii(text: string): boolean {
    const at = this.reserve(1 + text.length);
    const buffer = this.buffer;
    buffer[at] = 0xa0 | text.length;
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i);
      if (code >= 0x80) {
        this.size = at;
        return false;
      }
      buffer[at + 1 + i] = code;
    }
    return true;
  }

  private raw(bytes: Uint8Array): void {
    const at = this.reserve(bytes.length);
    this.buffer.set(bytes, at);
  }

  private reach(depth: number): void {
    if (depth > this.depthMax) {
      throw new Rejection(RangeError,
        `nested deeper than ${this.depthMax} levels, or contains a circular reference`);
    }
    if (depth > this.deepest) this.deepest = depth;
  }

  private object(value: object, depth: number): void {
    if (value instanceof Encoded) {
      this.reach(depth + value.depth);
      this.raw(value.bytes);
    } else if (isBytes(value)) {
      if (depth > 0 && this.jsonOnly) {
        throw new Rejection(TypeError, "bytes inside an object or array have no JSON form; " +
          "use base64, or send the bytes as the whole value");
      }
      this.unsigned(0xc4, value.length);
      this.raw(value);
    } else if (Array.isArray(value)) this.array(value, depth + 1);
    else if (Object.getPrototypeOf(value) === Object.prototype || typeOf(value) === "Object") {
      this.map(value as Record<string, unknown>, depth + 1);
    } else {
      throw new Rejection(TypeError, `cannot encode an object of type ${typeOf(value)}; ` +
        "convert it to a plain object, an array, a string or a Uint8Array");
    }
  }

  private container(fixCode: number, code16: number, count: number): void {
    if (count < 16) this.byte(fixCode | count);
    else if (count < 0x10000) this.head(code16, 2, count);
    else this.head(code16 + 1, 4, count);
  }

  private array(items: unknown[], depth: number): void {
    this.reach(depth);
    const count = items.length;
    this.container(0x90, 0xdc, count);
    let i = 0;
    try {
      for (; i < count; i++) this.value(applyToJSON(items[i], i), depth);
    } catch (error) {
      throw within(error, i);
    }
  }

  private map(fields: Record<string, unknown>, depth: number): void {
    this.reach(depth);
    const keys = Object.keys(fields);
    const start = this.size;
    this.container(0x80, 0xde, keys.length);
    const width = this.size - start - 1;
    let count = 0;
    let i = 0;
    try {
      for (; i < keys.length; i++) {
        const key = keys[i];
        const item = applyToJSON(fields[key], key);
        if (item === undefined) continue;
        if (this.jsonOnly && key.includes("\0")) {
          throw new Rejection(TypeError, "a key cannot contain a NUL character");
        }
        this.string(key);
        this.value(item, depth);
        count++;
      }
    } catch (error) {
      throw within(error, keys[i]);
    }
    if (width === 0) this.buffer[start] = 0x80 | count;
    else this.buffer.writeUIntBE(count, start + 1, width);
  }
}

function applyToJSON(value: unknown, key: string | number): unknown {
  if (typeof value !== "object" || value === null) return value;
  const { toJSON } = value as { toJSON?: unknown };
  if (typeof toJSON !== "function" || isBytes(value)) return value;
  const converted: unknown = toJSON.call(value, String(key));
  if (converted === null && typeOf(value) === "Date") {
    throw new Rejection(RangeError, "cannot encode an invalid Date");
  }
  return converted;
}

/** Undefined while in use, because a getter or a toJSON method may call the encoder again. */
let scratch: Buffer | undefined;

/**
 * Encodes a value into a new buffer. Properties that are undefined are omitted.
 *
 * @throws TypeError or RangeError, with the path to the part that cannot be encoded.
 */
export function encode(value: unknown, options: EncodeOptions = {}): Encoded {
  const borrowed = scratch ?? Buffer.allocUnsafeSlow(SCRATCH_BYTES);
  scratch = undefined;
  try {
    const encoder = new Encoder(borrowed, options);
    const converted = applyToJSON(value, "");
    if (converted === undefined) throw new Rejection(TypeError, "is undefined; use null");
    encoder.value(converted, 0);
    const bytes = encoder.buffer.subarray(0, encoder.size);
    return new Encoded(encoder.buffer === borrowed ? Buffer.from(bytes) : bytes, encoder.deepest);
  } catch (error) {
    throw error instanceof Rejection ? error.toError(options.name ?? "value") : error;
  } finally {
    scratch = borrowed;
  }
}
