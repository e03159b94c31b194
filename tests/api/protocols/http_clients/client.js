// Sends requests with Node.js. The first argument selects `http` or `fetch`, which are separate
// implementations. test_http_clients.py describes the input and output.
"use strict";
const fs = require("fs");
const { once } = require("events");
const { pipeline } = require("stream/promises");

const job = JSON.parse(process.argv[3]);
const http = require(job.url.split(":")[0]);
const agent = new http.Agent({ keepAlive: true, maxSockets: 1 });
const controller = new AbortController();
const signal = controller.signal;

async function withHttp({ method, path, input, chunked, expect }) {
  const headers = expect ? { Expect: "100-continue" } : {};
  if (input && !chunked) headers["Content-Length"] = fs.statSync(input).size;
  const request = http.request(job.url + path, { method, headers, agent, signal });
  const upload = () => (input ? fs.createReadStream(input).pipe(request) : request.end());
  if (expect) request.on("continue", upload);
  else upload();
  const [response] = await once(request, "response");
  return [response.statusCode, response.headers, response];
}

async function withFetch({ method, path, input, chunked }) {
  const body = input ? (chunked ? fs.createReadStream : fs.readFileSync)(input) : null;
  const response = await fetch(job.url + path, { method, body, signal, duplex: "half" });
  return [response.status, Object.fromEntries(response.headers), response.body ?? []];
}

async function main() {
  process.stdin.on("end", () => controller.abort()).resume();
  for (const request of job.requests) {
    const send = process.argv[2] === "fetch" ? withFetch : withHttp;
    const [status, headers, body] = await send(request);
    await pipeline(body, fs.createWriteStream(request.output));
    await new Promise(setImmediate); // lets the connection return to its pool
    console.log(status, headers["content-length"] ?? "", headers["content-type"] ?? "");
  }
  process.stdout.write("", () => process.exit(0));
}

main();
