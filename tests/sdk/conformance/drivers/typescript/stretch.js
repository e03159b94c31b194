// Node loads this file before the driver. It reaches a module that the package does not export.

const { stretch } = require("../../../../../clients/typescript/dist/core/stretch");

stretch.factor = Number(process.env.RUKUN_TEST_STRETCH ?? 1);
