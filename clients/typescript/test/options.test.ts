import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { test } from "node:test";
import { ConnectOptions } from "../src";
import { readSettings } from "../src/core/options";
import { maskSecrets } from "../src/errors";
import { defaultEndpoints, parseEndpoints } from "../src/net/endpoints";
import { Credentials } from "../src/net/tls";

test("every documented form of an endpoint is parsed", () => {
  const cases: [string, string, string, boolean?][] = [
    ["10.0.0.1:7500", "10.0.0.1:7500", "rpc"],
    ["node-1:7400", "node-1:7400", "http"],
    ["10.0.0.1", "10.0.0.1:7500", "rpc"],
    ["LocalHost", "LocalHost:7500", "rpc"],
    ["db.example.org", "db.example.org:7500", "rpc"],
    ["::1", "[::1]:7500", "rpc"],
    ["::1:7501", "[::1]:7501", "rpc"],
    ["fe80::1:2", "[fe80::1:2]:7500", "rpc"],
    ["[fe80::1%eth0]:1", "[fe80::1%eth0]:1", "rpc"],
    ["http://node_1/", "node_1:7400", "http", false],
    ["TCP://node-1:7400", "node-1:7400", "rpc", false],
    ["tls://node-1", "node-1:7500", "rpc", true],
    ["https://[::1]", "[::1]:7400", "http", true],
  ];
  for (const [typed, address, protocol, tls] of cases) {
    assert.deepEqual(parseEndpoints(typed), [{ address, protocol, tls }], typed);
  }
  const list = parseEndpoints('\ufeff"a:1", b:2;\n\u201cc:3\u201d\u00a0');
  assert.deepEqual(list.map(({ address }) => address), ["a:1", "b:2", "c:3"]);
});

test("a malformed endpoint is rejected with the reason", () => {
  const cases: [string, RegExp][] = [
    ["node-1", /"node-1" has no port; try node-1:7500/],
    ["redis://a:1", /unknown scheme/],
    ["http://a:1/cluster", /must not contain a path/],
    [":7500", /has no host/],
    ["tcp://", /has no host/],
    ["a:0", /invalid port/],
    ["a:65536", /invalid port/],
    ["a:", /invalid port/],
    ["10.0.0.256:1", /not a valid address/],
    ["a..b:1", /not a valid address/],
    ["[a]:1", /not a valid address/],
    [" , ", /the list is empty/],
    ["a:1,".repeat(33), /got 33, but at most 32/],
  ];
  for (const [typed, message] of cases) {
    assert.throws(() => parseEndpoints(typed), { code: "invalid", message }, typed);
  }
});

test("the development ports are the default only if nothing has the standard port", async () => {
  const pick = async (...open: number[]): Promise<string> =>
    (await defaultEndpoints(async (port) => open.includes(port))).map((e) => e.address).join();
  assert.equal(await pick(), "127.0.0.1:7500");
  assert.equal(await pick(7500, 7501), "127.0.0.1:7500");
  assert.equal(await pick(7503), "127.0.0.1:7501,127.0.0.1:7502,127.0.0.1:7503");
});

test("an option overrides its variable, even if it is empty", () => {
  const environment = {
    RUKUN_ENDPOINTS: "a:1", RUKUN_TOKEN: " app.secret\n", RUKUN_CA: "ca.pem",
  };
  const inherited = readSettings({}, environment);
  assert.deepEqual([inherited.endpoints[0].address, inherited.token, inherited.tls?.ca],
    ["a:1", "app.secret", "ca.pem"]);
  const own = readSettings({ endpoints: ["b:2", "c:3"], token: "", ca: "" }, environment);
  assert.deepEqual([own.endpoints.length, own.token, own.tls], [2, undefined, undefined]);
});

test("the scheme decides about TLS before the CA does", () => {
  assert.equal(readSettings({ endpoints: "tcp://a,b:1", ca: "ca.pem" }, {}).tls, undefined);
  assert.notEqual(readSettings({ endpoints: "https://a,b:1" }, {}).tls, undefined);
  assert.throws(() => readSettings({ endpoints: "tls://a,http://b" }, {}), /cannot mix TLS/);
});

test("invalid options are rejected by name", () => {
  const cases: [unknown, string, RegExp][] = [
    ["a:1", "invalid", /options: expected an object, got "a:1"/],
    [{ endpoint: "a:1" }, "invalid", /endpoint: unknown option; use endpoints, /],
    [{ endpoints: [] }, "invalid", /the list is empty/],
    [{ deadlineMs: "5" }, "invalid", /deadlineMs: expected a number/],
    [{ sessionTtlMs: 10 }, "out_of_bounds", /sessionTtlMs: 10 is out of range \(1000 to/],
    [{ name: "é".repeat(64) }, "out_of_bounds", /name: has 128 bytes/],
    [{ token: "x".repeat(256) }, "out_of_bounds", /check RUKUN_TOKEN/],
    [{ token: null }, "invalid", /token: expected a string, got null/],
    [{ ca: Buffer.from("PEM") }, "invalid", /ca: expected a string, got bytes/],
    [{ token: "a", tokenFile: "b" }, "invalid", /pass only one of token, tokenFile/],
    [{ onCall: "log" }, "invalid", /onCall: expected a function/],
    [{ lazy: "false" }, "invalid", /lazy: expected a boolean/],
    [{ signal: {} }, "invalid", /signal: expected an AbortSignal/],
  ];
  for (const [options, code, message] of cases) {
    assert.throws(() => readSettings(options as ConnectOptions, {}), { code, message });
  }
});

test("an unusable certificate is reported with its variable", () => {
  const load = (ca?: string, cert?: string, key?: string) => () =>
    new Credentials({ ca, cert, key });
  assert.throws(load("/nowhere/missing.pem"), /ca: .*missing.pem: ENOENT.*check RUKUN_CA/);
  assert.throws(load(__dirname), /EISDIR.*check RUKUN_CA/);
  assert.throws(load("-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----"),
    /ca: the PEM text: .*check RUKUN_CA/);
  assert.throws(load(undefined, undefined, "key.pem"), /cert: required when key is set/);
});

test("a key in base64 is not quoted in the error", () => {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const base64 = Buffer.from(privateKey.export({ type: "pkcs8", format: "pem" })).toString("base64");
  assert.throws(() => new Credentials({ ca: undefined, cert: base64, key: undefined }),
    { message: "cert: is neither an existing file nor PEM text; if it is base64, decode it" });
});

test("a token is masked in messages, but a hash is not", () => {
  const secret = "abcdefghijklmnopqrstuvwxyz234567".repeat(2).slice(0, 52);
  assert.equal(maskSecrets(`"app.${secret}" has no port`), `"app.${"*".repeat(52)}" has no port`);
  const hashed = "builds.da39a3ee5e6b4b0d3255bfef95601890afd80709";
  assert.equal(maskSecrets(hashed), hashed);
});
