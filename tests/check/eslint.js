// Runs ESLint on TypeScript files and prints each finding as file:line: text.
//
// Debian's ESLint has no parser for TypeScript. It gets each file with the types removed, and the
// source map leads from a finding back to the original line.
"use strict";

const fs = require("node:fs");
const { SourceMap } = require("node:module");
const { CLIEngine } = require("eslint");
const ts = require("typescript");
const rules = require("./eslint_rules.js");

const engine = new CLIEngine({
  useEslintrc: false,
  baseConfig: {
    extends: "eslint:recommended",
    parserOptions: { ecmaVersion: 2022, sourceType: "module" },
    rules: {
      ...rules,
      // tsc checks these, and also sees the uses in types.
      "no-undef": "off",
      "no-unused-vars": "off",
    },
  },
});

for (const file of process.argv.slice(2)) {
  const { outputText, sourceMapText } = ts.transpileModule(fs.readFileSync(file, "utf8"), {
    compilerOptions: { target: "ES2022", module: "ES2022", sourceMap: true },
  });
  const map = new SourceMap(JSON.parse(sourceMapText));
  for (const finding of engine.executeOnText(outputText).results[0].messages) {
    const { originalLine = 0 } = map.findEntry(finding.line - 1, finding.column - 1);
    console.log(`${file}:${originalLine + 1}: ${finding.message} (${finding.ruleId ?? "syntax"})`);
    process.exitCode = 1;
  }
}
