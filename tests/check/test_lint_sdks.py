"""Each linter for Go, TypeScript and JavaScript reports a planted mistake at its line."""

import json
import pathlib

import lint_sdks
from tree import Tree

ROOT = pathlib.Path(__file__).resolve().parents[2]


def write(root: pathlib.Path, files: dict[str, str]) -> Tree:
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    return Tree(root)


def test_go(tmp_path: pathlib.Path) -> None:
    tree = write(tmp_path, {
        "sdk/go.mod": "module example.invalid/sdk\n\ngo 1.19\n",
        "sdk/good.go": "package sdk\n\nconst Good = 1\n",
        "sdk/format.go": "package sdk\n\nconst Bad   = 1\n",
        "sdk/unused.go": "package sdk\n\nfunc unused() {}\n",
        "sdk/sub/vet.go": "package sub\n\ntype T struct {\n\tA int `json`\n}\n",
    })
    assert [(found.path, found.line, found.text.partition(":")[0])
            for found in sorted(lint_sdks.check_go(tree))] == [
        ("sdk/format.go", 1, "gofmt"), ("sdk/sub/vet.go", 4, "go vet"),
        ("sdk/unused.go", 3, "staticcheck")]


def test_typescript(tmp_path: pathlib.Path) -> None:
    tree = write(tmp_path, {
        "sdk/tsconfig.json": json.dumps({
            "extends": str(ROOT / "clients/typescript/tsconfig.base.json"),
            "compilerOptions": {"types": []}}),
        "sdk/good.ts": "export class A {\n constructor(private a?: A) {}\n b = () => this.a;\n}\n",
        "sdk/strict.ts": "\nexport const same = (a) => a;\n",
        "sdk/loose.ts": "interface A {\n  a: number;\n}\n\nexport const f = (x: A) => x.a == 1;\n",
        "stray.ts": "export {};\n",
    })
    assert [(found.path, found.line, found.text.partition(":")[0])
            for found in sorted(lint_sdks.check_typescript(tree))] == [
        ("sdk/loose.ts", 5, "eslint"), ("sdk/strict.ts", 2, "tsc"),
        ("stray.ts", 1, "no tsconfig.json covers this file")]


def test_javascript(tmp_path: pathlib.Path) -> None:
    tree = write(tmp_path, {
        "server/ui/first.js": "const shared = () => document?.title ?? later;\nconst unused = 1;\n",
        "server/ui/second.js": f"const later = 1;\nshared(misspelled);\n// {'x' * 98}\n",
        "tool.js": 'require("node:fs");\nshared();\n',
    })
    assert [(found.path, found.line, found.text.split()[-1])
            for found in sorted(lint_sdks.check_javascript(tree))] == [
        ("server/ui/first.js", 2, "(no-unused-vars)"), ("server/ui/second.js", 2, "(no-undef)"),
        ("server/ui/second.js", 3, "100"), ("tool.js", 2, "(no-undef)")]
