import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";

import { Extension } from "../src/msgpack/decode";
import { encode } from "../src/msgpack/encode";
import { FrameError, FrameLimits, FrameReader } from "../src/msgpack/frames";
import { encodeValue } from "../src/values";

function hexOf(value: unknown): string {
  return Buffer.from(encode(value).bytes).toString("hex");
}

function read(chunks: Uint8Array[], limits?: FrameLimits): unknown[] {
  const frames: unknown[] = [];
  const reader = new FrameReader(limits);
  for (const chunk of chunks) {
    const reused = Buffer.from(chunk);
    reader.push(reused, (frame) => frames.push(frame));
    reused.fill(0xc1);
  }
  return frames;
}

function readHex(hex: string, limits?: FrameLimits): unknown[] {
  return read([Buffer.from(hex, "hex")], limits);
}

function stored(value: unknown): unknown {
  return read([encodeValue(value, "data").bytes])[0];
}

function nested(depth: number): unknown {
  return depth === 0 ? 1 : [nested(depth - 1)];
}

/** Returns a generator of integers below its argument (xorshift32). */
function seeded(seed: number): (below: number) => number {
  let state = Math.imul(seed, 0x9e3779b1);
  return (below) => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) % below;
  };
}

function randomValue(random: (below: number) => number, depth: number): unknown {
  const size = (): number => [0, 1, 3, 15, 16, 31, 32, 255, 256][random(depth > 2 ? 9 : 5)];
  const characters = ["a", "b", "\0", "é", "\ufffd", "\ufeff", "€", "😀"];
  const text = (): string => {
    const choices = random(2) === 0 ? 2 : characters.length;
    return Array.from({ length: size() }, () => characters[random(choices)]).join("");
  };
  switch (random(depth > 0 ? 8 : 6)) {
    case 0: return [null, true, false][random(3)];
    case 1: return (random(2) === 0 ? 1 : -1) * 2 ** random(53) + random(3) - 1;
    case 2: return random(2) === 0 ? 2n ** 64n - BigInt(1 + random(99)) : -(2n ** 53n) - 1n;
    case 3: return (random(1e9) + 0.25) * 10 ** (random(400) - 200);
    case 4: return text();
    case 5: return Uint8Array.from({ length: size() }, () => random(256));
    case 6: return Array.from({ length: size() }, () => randomValue(random, depth - 1));
    default: return Object.fromEntries(
      Array.from({ length: size() }, () => [text(), randomValue(random, depth - 1)]));
  }
}

function split(bytes: Uint8Array, random: (below: number) => number): Uint8Array[] {
  const chunks = [];
  const longest = 1 << random(12);
  for (let at = 0; at < bytes.length;) chunks.push(bytes.subarray(at, at += random(longest + 1)));
  return chunks;
}

test("each type has the encoding of the msgpack specification", () => {
  const cases: [unknown, string][] = [
    [null, "c0"], [false, "c2"], [true, "c3"], [127, "7f"], [128, "cc80"], [256, "cd0100"],
    [65536, "ce00010000"], [2 ** 32 - 1, "ceffffffff"], [2 ** 32, "cf0000000100000000"],
    [2 ** 53 - 1, "cf001fffffffffffff"], [2n ** 53n, "cf0020000000000000"],
    [2n ** 64n - 1n, "cfffffffffffffffff"], [-32, "e0"], [-33, "d0df"], [-129, "d1ff7f"],
    [-32769, "d2ffff7fff"], [-(2 ** 31) - 1, "d3ffffffff7fffffff"],
    [1 - 2 ** 53, "d3ffe0000000000001"], [-(2n ** 53n), "d3ffe0000000000000"],
    [-(2n ** 63n), "d38000000000000000"], [1.5, "cb3ff8000000000000"],
    [2 ** 53, "cb4340000000000000"], ["é", "a2c3a9"], ["a".repeat(32), `d920${"61".repeat(32)}`],
    ["a".repeat(65536), `db00010000${"61".repeat(65536)}`], [Uint8Array.of(7), "c40107"],
    [new Uint8Array(256), `c50100${"00".repeat(256)}`], [[[], {}], "929080"],
    [Array(16).fill(0), `dc0010${"00".repeat(16)}`], [{ a: 1 }, "81a16101"],
    [Array(65536).fill(0), `dd00010000${"00".repeat(65536)}`],
  ];
  for (const [value, hex] of cases) {
    assert.equal(hexOf(value), hex);
    assert.deepEqual(readHex(hex), [value]);
  }
});

test("forms that only other clients write are readable", () => {
  assert.deepEqual(readHex("ca3fc00000" + "cf0000000000000001" + "df00000001a16101"),
    [1.5, 1, { a: 1 }]);
  assert.deepEqual(readHex("cb7ff8000000000000" + "cb8000000000000000"), [NaN, -0]);
  assert.deepEqual(readHex("d5ff0102" + "c7010509"),
    [new Extension(-1, Uint8Array.of(1, 2)), new Extension(5, Uint8Array.of(9))]);
  assert.deepEqual(readHex("83a161010203a16204"),
    [new Map<unknown, unknown>([["a", 1], [2, 3], ["b", 4]])]);
  assert.deepEqual(readHex("a261ff"), [Uint8Array.of(0x61, 0xff)], "invalid UTF-8");
});

test("random values survive any chunking", () => {
  for (let seed = 1; seed <= 80; seed++) {
    const random = seeded(seed);
    const values = Array.from({ length: 1 + random(4) }, () => randomValue(random, 3));
    const stream = Buffer.concat(values.map((value) => encode(value).bytes));
    assert.deepEqual(read(split(stream, random)), values, `seed ${seed}`);
  }
});

test("a corrupt stream gives the same frames or FrameError under any chunking", () => {
  const outcome = (chunks: Uint8Array[]): unknown => {
    try {
      return read(chunks, { bytesMax: 4096, depthMax: 6 });
    } catch (error) {
      assert.ok(error instanceof FrameError, String(error));
      return error.reason;
    }
  };
  for (let seed = 1; seed <= 300; seed++) {
    const random = seeded(seed);
    const stream = encode([randomValue(random, 2), randomValue(random, 2)]).bytes;
    for (let i = random(4); i >= 0; i--) stream[random(stream.length)] = random(256);
    assert.deepEqual(outcome(split(stream, random)), outcome([stream]), `seed ${seed}`);
  }
});

test("small chunks are neither scanned nor copied repeatedly", (context) => {
  const stream = Buffer.from(encode(Array(5000).fill("x".repeat(40))).bytes);
  const copy = context.mock.method(Buffer.prototype, "copy");
  const readLength = context.mock.method(Buffer.prototype, "readUIntBE");
  const reader = new FrameReader();
  let frames = 0;
  for (let at = 0; at < stream.length; at += 500) {
    reader.push(stream.subarray(at, at + 500), () => frames++);
  }
  const copied = (copy.mock.calls as { result: number }[]).reduce((sum, call) => sum + call.result, 0);
  assert.equal(frames, 1);
  assert.ok(copied < 3 * stream.length, `copied ${copied} bytes`);
  assert.equal(readLength.mock.calls.length, 2 * 5001, "once to scan and once to decode");
});

test("the reader rejects a header that exceeds a limit before the content arrives", () => {
  for (const hex of ["db04000000", "c6ffffffff", "dd0fffffff", "df02000000"]) {
    assert.throws(() => readHex(hex), { reason: "too_large" }, hex);
  }
  assert.deepEqual(readHex("a3616263".repeat(2), { bytesMax: 4 }), ["abc", "abc"]);
  assert.throws(() => readHex("a4", { bytesMax: 4 }), { reason: "too_large" });
  assert.deepEqual(readHex(`${"91".repeat(72)}01`), [nested(72)]);
  assert.throws(() => readHex(`${"91".repeat(72)}90`), { reason: "too_deep" });
  assert.throws(() => readHex("91c1"), { reason: "malformed" });
});

test("values convert as in JSON.stringify", () => {
  class Order {
    id = 1;
  }
  const sparse = Object.fromEntries(
    Array.from({ length: 20 }, (_, i) => [`k${i}`, i < 3 ? i : undefined]));
  const value = {
    absent: undefined, list: [undefined, -0], date: new Date(0), order: new Order(), sparse,
    custom: { toJSON: (key: string) => encode(key).bytes.length }, gone: { toJSON: () => undefined },
    bare: Object.assign(Object.create(null), { a: 1 }), url: new URL("http://localhost/"),
    foreign: runInNewContext("({ a: [new Date(0)] })"),
  };
  assert.deepEqual(stored(value), JSON.parse(JSON.stringify(value)));
  assert.equal(stored(5n), 5);
});

test("bytes are stored raw, in any of their forms", () => {
  const forms = [Buffer.from([0, 1, 2]).subarray(1), Uint8Array.of(1, 2).buffer,
    runInNewContext("Uint8Array.of(1, 2)"), runInNewContext("Uint8Array.of(1, 2).buffer")];
  for (const form of forms) assert.deepEqual(stored(form), Uint8Array.of(1, 2));
});

test("a __proto__ key is an ordinary property", () => {
  const value: unknown = JSON.parse('{"__proto__": {"admin": true}, "constructor": 1}');
  assert.deepEqual(stored(value), value);
  assert.equal((stored(value) as { admin?: boolean }).admin, undefined);
});

test("a value that other SDKs could not read is rejected with its path", () => {
  const circular: Record<string, unknown> = {};
  circular.self = circular;
  const cases: [unknown, RegExp][] = [
    [undefined, /^data: is undefined/],
    [{ a: [1, NaN] }, /^data\.a\[1\]: NaN/],
    [-Infinity, /^data: -Infinity/],
    [[2n ** 64n], /^data\[0\]: integer/],
    [-(2n ** 63n) - 1n, /^data: integer/],
    ["😀".slice(0, 1), /^data: .*lone surrogate/],
    [{ ["\udc00" + "x".repeat(40)]: 1 }, /lone surrogate/],
    [{ "a\0b": 1 }, /key cannot contain a NUL/],
    [{ file: Buffer.from("x") }, /^data\.file: bytes inside/],
    [{ at: new Date(NaN) }, /^data\.at: .*invalid Date/],
    [new Map(), /type Map/], [[new Set()], /type Set/], [new Float32Array(1), /type Float32Array/],
    [{ user: Promise.resolve() }, /type Promise/], [new Error("x"), /type Error/],
    [{ f: () => 1 }, /a function/], [Symbol("s"), /a symbol/],
    [nested(65), /deeper than 64/], [circular, /circular/],
  ];
  for (const [value, message] of cases) {
    assert.throws(() => stored(value), { code: "invalid", message });
  }
  assert.deepEqual(stored(nested(64)), nested(64));
});

test("limits count parts that were encoded earlier", () => {
  const part = encode(nested(3));
  assert.equal(encode({ part }).depth, 4);
  assert.throws(() => encode({ part }, { depthMax: 3 }), /deeper than 3/);
  assert.equal(encode([part], { bytesMax: 5 }).bytes.length, 5);
  assert.throws(() => encode([part], { bytesMax: 4 }), /limit of 4 bytes/);
});
