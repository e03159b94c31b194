// An entry point for bundlers. It has the default export that Node gives a CommonJS module.

import * as all from "../index";

export * from "../index";
export default all;
