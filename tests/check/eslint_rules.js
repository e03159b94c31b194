// The rules for TypeScript and JavaScript, in addition to those that ESLint recommends.
"use strict";

module.exports = {
  "array-callback-return": "error",
  "eqeqeq": ["error", "always", { null: "ignore" }],
  "no-constant-condition": ["error", { checkLoops: false }],
  "no-eval": "error",
  "no-new-wrappers": "error",
  "no-self-compare": "error",
  "no-template-curly-in-string": "error",
  "no-throw-literal": "error",
  "prefer-const": ["error", { destructuring: "all", ignoreReadBeforeAssign: true }],
  "prefer-promise-reject-errors": "error",
  // In this version of ESLint, it reports most assignments that follow an await.
  "require-atomic-updates": "off",
};
