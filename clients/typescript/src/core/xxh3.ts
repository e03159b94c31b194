// XXH3-64 with seed 0 and the default secret: the hash that assigns names to slots.

const SECRET = view(Buffer.from(
  "b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671f" +
  "cb79e64eccc0e578825ad07dccff7221b8084674f743248ee03590e6813a264c" +
  "3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8" +
  "a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364" +
  "eac5ac8334d3ebc3c581a0fffa1363eb170ddd51b7f0da49d316552629d4689e" +
  "2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e", "hex"));

const PRIME32_1 = 0x9e3779b1n;
const PRIME32_2 = 0x85ebca77n;
const PRIME32_3 = 0xc2b2ae3dn;
const PRIME64_1 = 0x9e3779b185ebca87n;
const PRIME64_2 = 0xc2b2ae3d27d4eb4fn;
const PRIME64_3 = 0x165667b19e3779f9n;
const PRIME64_4 = 0x85ebca77c2b2ae63n;
const PRIME64_5 = 0x27d4eb2f165667c5n;
const STRIPE_BYTES = 64;
const STRIPES_PER_BLOCK = 16;

const scratch = Buffer.alloc(256);
const scratchView = view(scratch);

function view(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

function read64(data: DataView, at: number): bigint {
  return data.getBigUint64(at, true);
}

function wrap(value: bigint): bigint {
  return BigInt.asUintN(64, value);
}

function rotateLeft(value: bigint, bits: bigint): bigint {
  return wrap(value << bits) | value >> (64n - bits);
}

function multiplyAndFold(a: bigint, b: bigint): bigint {
  const product = a * b;
  return wrap(product) ^ product >> 64n;
}

function avalanche(sum: bigint): bigint {
  let hash = wrap(sum);
  hash = wrap((hash ^ hash >> 37n) * 0x165667919e3779f9n);
  return hash ^ hash >> 32n;
}

function avalancheXxh64(value: bigint): bigint {
  let hash = wrap((value ^ value >> 33n) * PRIME64_2);
  hash = wrap((hash ^ hash >> 29n) * PRIME64_3);
  return hash ^ hash >> 32n;
}

function mix16(data: DataView, at: number, secretAt: number): bigint {
  return multiplyAndFold(read64(data, at) ^ read64(SECRET, secretAt),
    read64(data, at + 8) ^ read64(SECRET, secretAt + 8));
}

function hashUpTo3(data: DataView, size: number): bigint {
  if (size === 0) return avalancheXxh64(read64(SECRET, 56) ^ read64(SECRET, 64));
  const combined = data.getUint8(0) << 16 | data.getUint8(size >> 1) << 24 |
    data.getUint8(size - 1) | size << 8;
  return avalancheXxh64(
    BigInt((combined ^ SECRET.getUint32(0, true) ^ SECRET.getUint32(4, true)) >>> 0));
}

function hashUpTo8(data: DataView, size: number): bigint {
  const input = BigInt(data.getUint32(0, true)) << 32n | BigInt(data.getUint32(size - 4, true));
  let hash = input ^ read64(SECRET, 8) ^ read64(SECRET, 16);
  hash = wrap((hash ^ rotateLeft(hash, 49n) ^ rotateLeft(hash, 24n)) * 0x9fb21c651e98df25n);
  hash = wrap((hash ^ (hash >> 35n) + BigInt(size)) * 0x9fb21c651e98df25n);
  return hash ^ hash >> 28n;
}

function hashUpTo16(data: DataView, size: number): bigint {
  const low = read64(data, 0) ^ read64(SECRET, 24) ^ read64(SECRET, 32);
  const high = read64(data, size - 8) ^ read64(SECRET, 40) ^ read64(SECRET, 48);
  const lowSwapped = data.getBigUint64(0) ^ SECRET.getBigUint64(24) ^ SECRET.getBigUint64(32);
  return avalanche(BigInt(size) + lowSwapped + high + multiplyAndFold(low, high));
}

function hashUpTo128(data: DataView, size: number): bigint {
  let sum = BigInt(size) * PRIME64_1;
  for (let i = 0; 32 * i < size; i++) {
    sum += mix16(data, 16 * i, 32 * i) + mix16(data, size - 16 * (i + 1), 32 * i + 16);
  }
  return avalanche(sum);
}

function hashUpTo240(data: DataView, size: number): bigint {
  let sum = BigInt(size) * PRIME64_1;
  for (let at = 0; at < 128; at += 16) sum += mix16(data, at, at);
  sum = avalanche(sum);
  for (let at = 128; at + 16 <= size; at += 16) sum += mix16(data, at, at - 125);
  return avalanche(sum + mix16(data, size - 16, 119));
}

function hashLong(data: DataView, size: number): bigint {
  // The array wraps its elements to 64 bits.
  const lanes = BigUint64Array.of(
    PRIME32_3, PRIME64_1, PRIME64_2, PRIME64_3, PRIME64_4, PRIME32_2, PRIME64_5, PRIME32_1);
  const accumulate = (at: number, secretAt: number): void => {
    for (let i = 0; i < 8; i++) {
      const input = read64(data, at + 8 * i);
      const keyed = input ^ read64(SECRET, secretAt + 8 * i);
      lanes[i ^ 1] += input;
      lanes[i] += (keyed & 0xffffffffn) * (keyed >> 32n);
    }
  };
  for (let stripe = 0; (stripe + 1) * STRIPE_BYTES < size; stripe++) {
    accumulate(stripe * STRIPE_BYTES, 8 * (stripe % STRIPES_PER_BLOCK));
    if ((stripe + 1) % STRIPES_PER_BLOCK !== 0) continue;
    for (let i = 0; i < 8; i++) {
      lanes[i] = (lanes[i] ^ lanes[i] >> 47n ^ read64(SECRET, 128 + 8 * i)) * PRIME32_1;
    }
  }
  accumulate(size - STRIPE_BYTES, 121);
  let sum = BigInt(size) * PRIME64_1;
  for (let i = 0; i < 8; i += 2) {
    sum += multiplyAndFold(
      lanes[i] ^ read64(SECRET, 11 + 8 * i), lanes[i + 1] ^ read64(SECRET, 19 + 8 * i));
  }
  return avalanche(sum);
}

/** Hashes the UTF-8 form of a string. */
export function xxh3(text: string): bigint {
  const fits = text.length * 3 <= scratch.length;
  const data = fits ? scratchView : view(Buffer.from(text));
  const size = fits ? scratch.write(text) : data.byteLength;
  if (size <= 3) return hashUpTo3(data, size);
  if (size <= 8) return hashUpTo8(data, size);
  if (size <= 16) return hashUpTo16(data, size);
  if (size <= 128) return hashUpTo128(data, size);
  return size <= 240 ? hashUpTo240(data, size) : hashLong(data, size);
}
