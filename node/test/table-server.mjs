// A server for the table of tests/web: node table-server.mjs NAME, with the routes in the file that ROUTES names.
import { readFileSync } from "node:fs";
import { Limiter } from "ratelimit-rs";
import { frameworks } from "./servers.mjs";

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

const WAIT = { "Retry-After": "120" };
const answeringWithWait = {
  express: (_, response) => response.set(WAIT).send("slow down"),
  fastify: (_, reply) => reply.headers(WAIT).send("slow down"),
  hono: (context) => context.text("slow down", 429, WAIT),
  koa: (context) => {
    context.set(WAIT);
    context.body = "slow down";
  },
  fetch: () => new Response("slow down", { status: 429, headers: WAIT }),
  nest: (context, decision) => {
    context.switchToHttp().getResponse().header("Retry-After", "120");
    return answering()(context, decision);
  },
}[entry];

const user = (request) => header(request, "x-user");
const WORDS = {
  key: {
    header: api.byHeader("x-key"), host: api.byHeader("host"), proxy: api.byIp({ trustedProxies: 1 }), function: user,
    list: [api.byHeader("x-key"), user], throws: fail,
  },
  cost: { function: (request) => Number(header(request, "x-cost")) },
  skip: { function: (request) => header(request, "x-skip") !== undefined },
  refund_if: { success: (status) => status < 400, throws: fail },
  on_denied: { body: answering(), status: answering(418), retry: answeringWithWait },
};

/** Makes the limit a function that returns a view of one limiter. */
function byPlan({ limit, lockout_ms: lockoutMs, ...members }) {
  const limiter = new Limiter(limit, { lockoutMs });
  const viewOf = (plan) => (plan === undefined ? limiter : limiter.withLimits(plan));
  return { limit: (request) => viewOf(header(request, "x-plan")), ...members };
}

function limitOf({ plan, ...given }) {
  const { limit, ...members } = plan === undefined ? given : byPlan(given);
  const camelCased = (name) => name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());
  const options = Object.entries(members).map(([name, value]) => [camelCased(name), WORDS[name]?.[value] ?? value]);
  return [limit, Object.fromEntries(options)];
}

async function answer(_, request, limits) {
  for (const call of header(request, "x-calls")?.match(/\w[^,]*/g) ?? []) {
    const [method, index, ...cost] = call.split(" ");
    await limits[index][method](request, ...cost.map(Number));
  }
  return {
    status: Number(header(request, "x-status") ?? 200),
    body: `remaining=${api.decisions(request).map(({ remaining }) => remaining)}`,
  };
}

const routes = JSON.parse(readFileSync(process.env.ROUTES, "utf8"));
const server = await serve(api, routes.map(({ path, limits }) => ({ path, limits: limits.map(limitOf), answer })));
console.log(`listening on ${server.address().port}`);
