// An entry point for bundlers. It has the default export that Node gives a CommonJS module.

import * as all from "../testing";

export * from "../testing";
export default all;
