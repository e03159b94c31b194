// Encodes users' values (message data, results, cache entries) so that every SDK can read them.

import { isAnyArrayBuffer } from "node:util/types";

import { RukunError } from "./errors";
import { decodeValidated } from "./msgpack/decode";
import { encode, Encoded } from "./msgpack/encode";

const VALUE_DEPTH_MAX = 64;

/**
 * Validates and encodes a value. Later changes to the object do not affect the request.
 * A Uint8Array or ArrayBuffer is stored as raw bytes. Anything else must have a JSON form.
 *
 * @param name What error messages call the value.
 * @throws RukunError with the code `invalid`.
 */
export function encodeValue(value: unknown, name: string): Encoded {
  try {
    return encode(isAnyArrayBuffer(value) ? new Uint8Array(value) : value,
      { name, depthMax: VALUE_DEPTH_MAX, jsonOnly: true });
  } catch (error) {
    if (!(error instanceof TypeError || error instanceof RangeError)) throw error;
    throw new RukunError("invalid", error.message, { field: name, cause: error });
  }
}

/** Returns the value as a later read will return it. */
export function decodeValue({ bytes }: Encoded): unknown {
  return decodeValidated(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length), 0);
}
