// Encodes users' values (message data, results, cache entries) so that every SDK can read them.

import { isAnyArrayBuffer } from "node:util/types";

import { encode, Encoded } from "./msgpack/encode";

const VALUE_DEPTH_MAX = 64;

/**
 * Validates and encodes a value. Later changes to the object do not affect the request.
 * A Uint8Array or ArrayBuffer is stored as raw bytes. Anything else must have a JSON form.
 *
 * @param name What error messages call the value.
 * @throws TypeError or RangeError
 */
export function encodeValue(value: unknown, name: string): Encoded {
  return encode(isAnyArrayBuffer(value) ? new Uint8Array(value) : value,
    { name, depthMax: VALUE_DEPTH_MAX, nestedBytes: false });
}
