// Prints the TypeScript reference: each export of the given declaration file, with its comments.
"use strict";
const ts = require("typescript");

const entry = process.argv[2];
const program = ts.createProgram([entry], { noLib: true, types: [] });
const checker = program.getTypeChecker();

function printSection(heading, symbol, code) {
  const comment = ts.displayPartsToString(symbol.getDocumentationComment(checker));
  console.log(`\n${heading}\n\n\`\`\`ts\n${code.replace(/^(export )?(declare )?/gm, "")}\n\`\`\``);
  if (comment) console.log(`\n${comment}`);
}

function isPublic(member) {
  return member.name && !ts.isPrivateIdentifier(member.name) &&
    !(ts.getCombinedModifierFlags(member) & ts.ModifierFlags.NonPublicAccessibilityModifier);
}

function printClass(symbol, declaration) {
  const { text } = declaration.getSourceFile();
  const head = text.slice(declaration.getStart(), declaration.members.pos - 1);
  printSection(`## ${symbol.name}`, symbol, head.trim());
  const members = declaration.members.filter(isPublic);
  for (const name of new Set(members.map((member) => member.name.getText()))) {
    const overloads = members.filter((member) => member.name.getText() === name);
    printSection(`### ${symbol.name}.${name}`, overloads[0].symbol,
      overloads.map((member) => member.getText()).join("\n"));
  }
}

console.log("# TypeScript reference\n\nThe exports of the package `rukun`. " +
  "[The TypeScript client](../clients/typescript.md) shows how to use them. The namespace `api` " +
  "has a type for each request and response in the [API reference](api.md).");
const entrySymbol = checker.getSymbolAtLocation(program.getSourceFile(entry));
const exported = checker.getExportsOfModule(entrySymbol);
for (const alias of exported.sort((a, b) => a.name.localeCompare(b.name))) {
  const symbol = checker.getAliasedSymbol(alias);
  const [first] = symbol.declarations;
  if (ts.isClassDeclaration(first)) {
    printClass(symbol, first);
  } else if (!ts.isSourceFile(first)) {
    printSection(`## ${symbol.name}`, symbol,
      symbol.declarations.map((one) => one.getText()).join("\n"));
  }
}
