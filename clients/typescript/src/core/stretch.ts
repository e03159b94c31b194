// Lets tests on a busy machine extend the time that a node has to respond. The package does not
// export this module.

export const stretch = { factor: 1 };

export function stretched(limitMs: number): number {
  return limitMs * stretch.factor;
}
