// Without a declaration of its own, tsc makes every published declaration file that mentions
// AbortSignal depend on @types/node. A user's project can also get the type from the DOM library.
interface AbortSignal {}
