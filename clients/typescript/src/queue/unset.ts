// Removes the key with which Python's typed jobs list the fields that a model's creator has not set.

const KEY = "$unset";

/** Changes a decoded value in place. Only a list of other keys of the same object counts. */
export function stripUnset(value: unknown): unknown {
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return value;
  const fields = value as Record<string, unknown>;
  const listed = fields[KEY];
  const isSibling = (key: unknown) =>
    typeof key === "string" && key !== KEY && Object.prototype.hasOwnProperty.call(fields, key);
  if (Array.isArray(listed) && listed.length > 0 && listed.every(isSibling)) delete fields[KEY];
  for (const item of Array.isArray(value) ? value : Object.values(fields)) stripUnset(item);
  return value;
}
