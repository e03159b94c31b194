// Runs ESLint on JavaScript files and prints each finding as file:line: text.
//
//   eslint_scripts.js FILE ... [--page FILE ...]
//
// The files after --page share one scope in a browser, so they are linted as one script. The others
// are Node.js programs.
"use strict";

const fs = require("node:fs");
const { CLIEngine } = require("eslint");
const rules = require("./eslint_rules.js");

function lint(files, environment) {
  const engine = new CLIEngine({
    useEslintrc: false,
    baseConfig: {
      extends: "eslint:recommended",
      parserOptions: { ecmaVersion: 2022 },
      env: { es2020: true, ...environment.env },
      globals: environment.globals,
      rules: {
        ...rules,
        "no-control-regex": "off", // the page looks for control characters to escape them
        "no-redeclare": ["error", { builtinGlobals: false }],
      },
    },
  });
  const texts = files.map(file => fs.readFileSync(file, "utf8"));
  const places = texts.flatMap((text, at) =>
    text.split("\n").map((_, line) => `${files[at]}:${line + 1}`));
  for (const finding of engine.executeOnText(texts.join("\n")).results[0].messages) {
    console.log(`${places[finding.line - 1]}: ${finding.message} (${finding.ruleId ?? "syntax"})`);
    process.exitCode = 1;
  }
}

const words = process.argv.slice(2);
const split = words.includes("--page") ? words.indexOf("--page") : words.length;
for (const file of words.slice(0, split)) {
  lint([file], { env: { node: true }, globals: { fetch: "readonly" } });
}
// server/rukund/embed.cmake defines topicSettings.
lint(words.slice(split + 1), { env: { browser: true }, globals: { topicSettings: "readonly" } });
