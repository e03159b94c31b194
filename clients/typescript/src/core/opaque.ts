// Keeps the client's internals, which include the token and the TLS key, out of users' logs.

/** `console.log` and `JSON.stringify` show only the name of the class. */
export abstract class Opaque {
  toJSON(): string {
    return `[${this.constructor.name}]`;
  }

  [Symbol.for("nodejs.util.inspect.custom")](): string {
    return this.toJSON();
  }
}
