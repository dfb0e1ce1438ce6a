// The CAs that rediss:// trusts in Node.js. Each case needs its own process, because they come from the environment.
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { promisify } from "node:util";
import { freePort } from "../support/ports.mjs";
import { project } from "../support/project.mjs";
import { startRedis } from "../support/redis.mjs";

const PROGRAM = `
import { readFileSync } from "node:fs";
import tls from "node:tls";
import { onWarning, shared } from "ratelimit-rs";

// No test can get a certificate from the CAs that Node.js really bundles.
const { BUNDLED, STORE } = process.env;
tls.getCACertificates = (type) => (type === "bundled" ? [readFileSync(BUNDLED, "utf8")] : []);
onWarning(({ message }) => console.log("warning:", message));
const limiter = shared("5/hour", { name: "tls", store: STORE, deadlineMs: 30_000 });
console.log((await limiter.check("ada")).degraded ? "rejected" : "accepted");
await new Promise((done) => setImmediate(done));
`;

const { folder } = await project({ "program.mjs": PROGRAM, "none.pem": "" });
const path = (name) => join(folder, name);
mkdirSync(path("no-certificates"));

const openssl = (line) => execFileSync("openssl", line.split(" "), { cwd: folder, stdio: "pipe" });
const NEW = "req -nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1";
for (const name of ["ca", "other"]) openssl(`${NEW} -x509 -days 2 -subj /CN=${name} -keyout ${name}.key -out ${name}.pem`);
openssl(`${NEW} -subj /CN=server -keyout server.key -out server.csr`);
writeFileSync(path("names"), "subjectAltName=IP:127.0.0.1");

/** Starts a server with a certificate for 127.0.0.1 from `ca.pem`, and returns its URL. */
async function serve(days) {
  openssl(`x509 -req -in server.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days ${days} -extfile names -out ${days}.pem`);
  return serveWith(`${days}.pem`, "server.key");
}

async function serveWith(certificate, key) {
  const port = await freePort();
  const files = ["--tls-cert-file", path(certificate), "--tls-key-file", path(key)];
  const { server } = await startRedis("--tls-port", String(port), "--tls-auth-clients", "no", ...files);
  after(() => server.kill("SIGKILL"));
  return `rediss://127.0.0.1:${port}`;
}

const url = await serve(2);
// With 0 days, a certificate is valid only in the second of its creation.
const expired = await serve(0);
const expiredAtMs = Date.now() + 1000;

/** Runs Node.js with the given CAs, and returns what it prints. */
async function run(args, store, { system = "none", extra = "none", bundled = "none" }) {
  const env = {
    ...process.env,
    SSL_CERT_DIR: path("no-certificates"),
    SSL_CERT_FILE: path(`${system}.pem`),
    NODE_EXTRA_CA_CERTS: path(`${extra}.pem`),
    BUNDLED: path(`${bundled}.pem`),
    STORE: store,
  };
  return (await promisify(execFile)(process.execPath, args, { cwd: folder, env }).catch((failed) => failed)).stdout;
}

const check = (store, roots) => run(["program.mjs"], store, roots);

test("NODE_EXTRA_CA_CERTS adds to the CAs of the system", async () => {
  assert.equal(await check(url, { extra: "ca" }), "accepted\n");
  assert.equal(await check(url, { extra: "ca", system: "other" }), "accepted\n");
  assert.equal(await check(url, { extra: "other", system: "ca" }), "accepted\n");
  assert.match(await check(url, { extra: "other" }), /UnknownIssuer/);
});

test("a server may present a self-signed certificate from NODE_EXTRA_CA_CERTS", async () => {
  openssl(`${NEW} -x509 -days 2 -subj /CN=own -addext subjectAltName=IP:127.0.0.1 -keyout own.key -out own.pem`);
  const own = await serveWith("own.pem", "own.key");
  assert.equal(await check(own, { extra: "own" }), "accepted\n");
  assert.match(await check(own, { extra: "other" }), /^rejected$/m);
  assert.match(await check(own.replace("127.0.0.1", "localhost"), { extra: "own" }), /not valid for name "localhost"/);
});

test("the CAs bundled with Node.js are used only if the system has none", async () => {
  assert.equal(await check(url, { bundled: "ca", extra: "other" }), "accepted\n");
  assert.match(await check(url, { bundled: "ca", system: "other" }), /UnknownIssuer/);
  assert.match(await check(url, { bundled: "other" }), /UnknownIssuer/);
});

test("ssl_ca_certs replaces all other CAs", async () => {
  const all = { system: "ca", extra: "ca", bundled: "ca" };
  assert.match(await check(`${url}?ssl_ca_certs=other.pem`, all), /UnknownIssuer/);
});

test("a certificate from a CA of Node.js needs its name and validity", async () => {
  await new Promise((done) => setTimeout(done, Math.max(0, expiredAtMs - Date.now())));
  for (const roots of [{ extra: "ca" }, { bundled: "ca" }]) {
    assert.match(await check(url.replace("127.0.0.1", "localhost"), roots), /not valid for name "localhost"/);
    assert.match(await check(expired, roots), /certificate expired/);
  }
});

test("without ssl_ca_certs, ssl_check_hostname=false only causes a warning", async () => {
  const said = await check(`${url.replace("127.0.0.1", "localhost")}?ssl_check_hostname=false`, { system: "ca" });
  assert.match(said, /^warning: rediss:\/\/localhost:\d+ ignores ssl_check_hostname=false/m);
  assert.match(said, /not valid for name "localhost"/);
});

test("without any CA, the warning says what to install", async () => {
  assert.match(await check(url, {}), /^warning: .*has no CA certificates; install the package ca-certificates/m);
});

test("the CLI trusts the same CAs", async () => {
  const doctor = (roots) => run(["node_modules/.bin/ratelimit-rs", "doctor", url], url, roots);
  assert.match(await doctor({ extra: "ca" }), /ok +connection +connected with TLS.*\n.*\n +ok +write /);
  assert.match(await doctor({ extra: "other" }), /failed +connection .*UnknownIssuer/);
});
