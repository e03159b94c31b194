// Without a declaration of its own, tsc makes every published declaration file that mentions
// AbortSignal depend on @types/node. A user's project can also get the type from the DOM library.
interface AbortSignal {}

// Since TypeScript 5.7, the `slice` of a Uint8Array has a more specific result. Older versions of
// @types/node lack this overload, so that tsc would not accept a Buffer as a Uint8Array.
interface Buffer {
  slice(start?: number, end?: number): Buffer & ReturnType<Uint8Array["slice"]>;
}
