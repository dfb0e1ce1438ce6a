// A server for tests/web: node table-server.mjs NAME, with the routes in the file that ROUTES names.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Limiter, ManualClock, RateLimited, pacedFetch, shared } from "ratelimit-rs";
import { frameworks } from "./servers.mjs";
import { deadlineMs } from "./time.mjs";

const NAMES = {
  express: "Express 5", express4: "Express 4", fastify: "Fastify", hono: "Hono", koa: "Koa", fetch: "fetch",
  nest: "Nest on Express", "nest-fastify": "Nest on Fastify",
};
const [entry, serve] = frameworks[NAMES[process.argv[2]]];
// A plain handler has the client's address only where the runtime gives it, as Deno does.
if (entry === "fetch") globalThis.Deno = {};
const api = await import(`ratelimit-rs/${entry}`);

function header(request, name) {
  if (entry === "hono") return request.req.header(name);
  return entry === "fetch" ? (request.headers.get(name) ?? undefined) : request.headers[name];
}

function fail() {
  throw new Error("a function of the application fails");
}

/** Makes `onDenied`, which sets no status unless there is one here. */
const answering = (status) => ({
  express: (_, response) => (status ? response.status(status) : response).send("slow down"),
  fastify: (_, reply) => (status ? reply.code(status).send("slow down") : "slow down"),
  hono: (context) => context.text("slow down", status),
  koa: (context) => Object.assign(context, { body: "slow down" }, status && { status }),
  fetch: () => new Response("slow down", { status }),
  nest: (_, { kind }) => new api.RateLimitException(
    { status: status ?? (kind === "saturated" ? 503 : 429), contentType: "text/plain", body: "slow down" },
  ),
})[entry];

/** Makes an `onDenied` that sets a header. */
const answeringWith = (name, value) => ({
  express: (_, response) => response.set(name, value).send("slow down"),
  fastify: (_, reply) => reply.header(name, value).send("slow down"),
  hono: (context) => context.text("slow down", 429, { [name]: value }),
  koa: (context) => {
    context.set(name, value);
    context.body = "slow down";
  },
  fetch: () => new Response("slow down", { status: 429, headers: { [name]: value } }),
  nest: (context, decision) => {
    context.switchToHttp().getResponse().header(name, value);
    return answering()(context, decision);
  },
})[entry];

const user = (request) => header(request, "x-user");
const WORDS = {
  key: {
    header: api.byHeader("x-key"), host: api.byHeader("host"), proxy: api.byIp({ trustedProxies: 1 }), function: user,
    list: [api.byHeader("x-key"), user], throws: fail, ip: api.byIp(), peer: api.byIp({ trustedProxies: 0 }),
    ...Object.fromEntries(["Authorization", "PROXY-AUTHORIZATION", "cookie"].map((name) => [name, api.byHeader(name)])),
  },
  cost: { function: (request) => Number(header(request, "x-cost")) },
  skip: { function: (request) => header(request, "x-skip") !== undefined },
  refund_if: { success: (status) => status < 400, failure: [[500, 599]], always: () => true, throws: fail },
  on_denied: {
    body: answering(), status: answering(418), next: (...given) => given[3](),
    retry: answeringWith("Retry-After", "120"), cacheable: answeringWith("Cache-Control", "max-age=5"),
  },
};

/** Makes the limit a function that returns a view of one limiter. */
function byPlan({ limit, lockout_ms: lockoutMs, ...members }) {
  const limiter = new Limiter(limit, { lockoutMs });
  const viewOf = (plan) => (plan === undefined ? limiter : limiter.withLimits(plan));
  return { limit: (request) => viewOf(header(request, "x-plan")), ...members };
}

const clock = new ManualClock();
const limiters = new Map();
const blocks = [];

/** Makes the limit the limiter with this name, or a function that returns a view of it. */
function onLimiter({ limiter: name, limit, view, blocked, store, on_store_error: onStoreError, lockout_ms: lockoutMs, ...members }) {
  if (!limiters.has(name)) {
    limiters.set(name, store ? shared(limit, { name, store, deadlineMs, onStoreError, lockoutMs }) : new Limiter(limit, { clock, lockoutMs }));
  }
  const limiter = limiters.get(name);
  if (blocked !== undefined) blocks.push(limiter.block(blocked, { ms: 3_600_000 }));
  return { limit: view === undefined ? limiter : () => limiter.withLimits(view), ...members };
}

function limitOf({ plan, ...given }) {
  const { limit, ...members } = given.limiter ? onLimiter(given) : plan ? byPlan(given) : given;
  const camelCased = (name) => name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());
  const options = Object.entries(members).map(([name, value]) => [camelCased(name), WORDS[name]?.[value] ?? value]);
  // Hono passes `next` only to `handler`.
  if (entry === "hono" && members.on_denied === "next") options.push(["onDenied", undefined], ["handler", (_, next) => next()]);
  if (members.store) options.push(["deadlineMs", deadlineMs]);
  return [limit, Object.fromEntries(options)];
}

/** A paced client that never has a permit, so it sends nothing. */
const guard = pacedFetch(new Limiter("0/hour"), { timeoutMs: 0, fetch: fail });

async function makeCalls(request, limits, name) {
  for (const call of header(request, name)?.match(/\w[^,]*/g) ?? []) {
    const [method, first, ...cost] = call.split(" ");
    if (method === "wait") clock.advance(Number(first));
    else if (method !== "guard") await limits[first][method](request, ...cost.map(Number));
    else await guard("http://127.0.0.1/").catch((error) => (first && error instanceof RateLimited) || Promise.reject(error));
  }
}

/** What is left to do for the handlers that have outlasted their timeout. */
const stalled = [];
/** For the request whose client leaves: promises of the disconnect, and of the calls after it. */
const leaving = {};

const CORS_ANSWERS = {
  cors: { "Access-Control-Allow-Methods": "POST" },
  "cors-headers": { "Access-Control-Allow-Headers": "content-type" },
};

async function answer(_, request, limits) {
  await makeCalls(request, limits, "x-calls");
  const status = Number(header(request, "x-status") ?? 200);
  const body = `remaining=${api.decisions(request).map(({ remaining }) => remaining)}`;
  const makeLaterCalls = () => makeCalls(request, limits, "x-later-calls");
  const end = header(request, "x-end");
  async function* parts() {
    yield Buffer.from(body);
    await nextTurn(); // A stream is read ahead, before its response has started.
    await (end === "abort" ? leaving.calls : makeLaterCalls());
  }
  if (end === "throw") fail();
  if (end === "nothing" && entry === "hono") return { hasResponse: false };
  if (end === "timeout") stalled.push(makeLaterCalls);
  if (end === "disconnect" || end === "abort") leaving.calls = leaving.closed.then(makeLaterCalls);
  if (end === "disconnect") {
    console.log("handler waits");
    await leaving.calls;
  }
  const headers = CORS_ANSWERS[end] ?? {};
  return { status: end === "timeout" ? 504 : status, headers, body: end === "stream" || end === "abort" ? parts : body };
}

async function reportEnd({ headers }, response) {
  if (!["disconnect", "abort"].includes(headers["x-end"])) return;
  leaving.closed = once(response, "close");
  await leaving.closed;
  await leaving.calls;
  await nextTurn();
  console.log("request ended");
}

async function usage(_, request) {
  while (stalled.length > 0) await stalled.pop()();
  const named = header(request, "x-limiters")?.match(/\S+/g) ?? [];
  const all = await Promise.all(named.flatMap((name) => ["ada", "bob"].map((key) => limiters.get(name).usage(key))));
  return { body: all.map(([{ used }]) => used).join() };
}

/** Sets the response header that a request asks for, outside the limits. */
function preset({ headers }, response) {
  if (headers["x-outer"]) response.setHeader(...headers["x-outer"].split(": "));
}

/** Hono's limits do not see the response of Node.js, so the header is also set as Hono's middleware would set it. */
function presetInHono(...given) {
  const limit = api.rateLimit(...given);
  return Object.assign((context, next) => {
    const line = context.req.header("x-outer");
    if (line) context.header(...line.split(": "));
    return limit(context, next);
  }, limit);
}

const routes = JSON.parse(readFileSync(process.env.ROUTES, "utf8"));
const server = await serve(entry === "hono" ? { rateLimit: presetInHono } : api, [
  { path: "/usage", limits: [], answer: usage },
  ...routes.map(({ path, limits }) => ({ path, limits: limits.map(limitOf), answer })),
]);
await Promise.all(blocks);
server.prependListener("request", reportEnd).prependListener("request", preset);
console.log(`listening on ${server.address().port}`);
