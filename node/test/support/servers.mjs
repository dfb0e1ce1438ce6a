// The same application in every framework, on a free port: for tests of what the middlewares have in common.
// Each framework is imported when it is used, because all together take longer to load than most tests run.
import { once } from "node:events";
import { createServer, request as httpRequest } from "node:http";
import { Readable } from "node:stream";

/**
 * A route: its path, its limits with their options, the outermost first, and what answers: a function of the URL, the
 * request and the limits (each with `settle`, `refund` and `reset`) that returns `{ status, headers, body }`, where the body is
 * text or a generator. It may be async or throw.
 */
const answerOf = async ({ answer }, url, request, limits) =>
  ({ status: 200, headers: {}, body: "hello", ...(await answer?.(url, request, limits)) });
const limitsOf = (route, rateLimit) => route.limits.map((given) => rateLimit(...given));
const streamOf = (body) => (typeof body === "function" ? Readable.from(body()) : body);
const webStreamOf = (body) => (typeof body === "function" ? Readable.toWeb(streamOf(body)) : body);

/** Writes an answer to a response of Node.js. */
function write(response, { status, headers, body }) {
  response.writeHead(status, headers);
  if (typeof body === "function") streamOf(body).pipe(response);
  else response.end(body);
}

/** The address that requests seem to come from; `undefined` for a server behind a local socket. */
export const seen = { peer: "127.0.0.1" };

function pretend(server) {
  return server.prependListener("request", ({ socket }) => {
    Object.defineProperty(socket, "remoteAddress", { value: seen.peer, configurable: true });
  });
}

async function listening(server) {
  if (!server.listening) await once(pretend(server).listen(0, "127.0.0.1"), "listening");
  return server;
}

function onExpress(packageName) {
  return async ({ rateLimit }, routes) => {
    const { default: make } = await import(packageName);
    const app = make();
    // By path: to look through hundreds of routes would take longer than all else.
    const found = new Map(routes.map((route) => {
      const router = make.Router();
      const limits = limitsOf(route, rateLimit);
      router.use(...limits, (request, response, next) => {
        answerOf(route, request.originalUrl, request, limits).then((answer) => write(response, answer)).catch(next);
      });
      return [route.path, router];
    }));
    app.use((request, response, next) => found.get(request.path)(request, response, next));
    return listening(createServer(app));
  };
}

async function onFastify({ rateLimit, settle, refund, reset }, routes) {
  const { default: Fastify } = await import("fastify");
  const app = Fastify({ exposeHeadRoutes: true });
  await app.register(rateLimit);
  for (const route of routes) {
    const outer = route.limits.slice(0, -1);
    const inner = route.limits.at(-1);
    const config = inner === undefined ? {} : { rateLimit: { limit: inner[0], ...inner[1] } };
    // An outer limit needs a name to be settled.
    const names = [...outer.map(([, options]) => options?.name ?? "unnamed"), undefined];
    const limits = names.map((name) => ({
      settle: (request, cost) => settle(request, cost, name), refund: (request) => refund(request, name),
      reset: (request) => reset(request, name),
    }));
    const handler = async (request, reply) => {
      const { status, headers, body } = await answerOf(route, request.url, request, limits);
      return reply.code(status).headers(headers).send(streamOf(body));
    };
    const add = (scope) => scope.route({ method: ["GET", "POST", "OPTIONS"], url: route.path, config, handler });
    if (outer.length === 0) {
      add(app);
      continue;
    }
    await app.register(async (scope) => {
      for (const [limit, options] of outer) await scope.register(rateLimit, { limit, ...options });
      add(scope);
    });
  }
  await app.ready();
  return listening(app.server);
}

async function onKoa({ rateLimit }, routes) {
  const { default: Koa } = await import("koa");
  const app = new Koa();
  app.silent = true;
  const found = new Map(routes.map((route) => [route.path, limitsOf(route, rateLimit)]));
  app.use((context, next) => {
    const limits = found.get(context.path) ?? [];
    const dispatch = (index) => (index === limits.length ? next() : limits[index](context, () => dispatch(index + 1)));
    return dispatch(0);
  });
  app.use(async (context) => {
    const route = routes.find(({ path }) => path === context.path);
    if (route === undefined) return;
    const { status, headers, body } = await answerOf(route, context.url, context, found.get(route.path));
    context.status = status;
    context.set(headers);
    context.body = streamOf(body);
  });
  return listening(createServer(app.callback()));
}

const serveFetch = async (fetch) => (await import("@hono/node-server")).serve({ fetch, port: 0, hostname: "127.0.0.1" });

async function onHono({ rateLimit }, routes) {
  const { Hono } = await import("hono");
  const app = new Hono();
  for (const route of routes) {
    const limits = limitsOf(route, rateLimit);
    app.all(route.path, ...limits, async (context) => {
      const { status, headers, body, hasResponse = true } = await answerOf(route, context.req.url, context, limits);
      return hasResponse ? new Response(webStreamOf(body), { status, headers }) : undefined;
    });
  }
  return pretend(await listening(await serveFetch(app.fetch)));
}

async function onFetch({ rateLimit }, routes) {
  const found = new Map(routes.map((route) => {
    const limits = limitsOf(route, rateLimit);
    return [route.path, limits.reduceRight((handler, limited) => limited(handler), async (request) => {
      const { status, headers, body } = await answerOf(route, request.url, request, limits);
      return new Response(webStreamOf(body), { status, headers });
    })];
  }));
  const fetch = (request, { incoming }) =>
    found.get(new URL(request.url).pathname)(request, { remoteAddr: { hostname: incoming.socket.remoteAddress } });
  return listening(await serveFetch(fetch));
}

function onNest(everything, adapter) {
  return async ({ rateLimit, RateLimitModule }, routes) => {
    const { All, Controller, Module, Req, Res, UseGuards } = await import("@nestjs/common");
    const { NestFactory } = await import("@nestjs/core");
    const found = new Map(routes.map((route) => [route.path, { route, guards: limitsOf(route, rateLimit) }]));
    const pathOf = ({ url }) => url.split("?")[0];
    class Routes {
      async answer(request, response) {
        const { route, guards } = found.get(pathOf(request));
        const answer = await answerOf(route, request.url, request, guards);
        response.hijack?.();
        write(response.raw ?? response, answer);
      }
    }
    const guard = {
      async canActivate(context) {
        const { guards } = found.get(pathOf(context.switchToHttp().getRequest()));
        for (const each of guards) await each.canActivate(context);
        return true;
      },
    };
    const method = Object.getOwnPropertyDescriptor(Routes.prototype, "answer");
    Controller()(Routes);
    All(everything)(Routes.prototype, "answer", method);
    Req()(Routes.prototype, "answer", 0);
    Res()(Routes.prototype, "answer", 1);
    UseGuards(guard)(Routes.prototype, "answer", method);
    class App {}
    const everywhere = RateLimitModule.forRoot(() => null);
    Module({ controllers: [Routes], imports: [everywhere] })(App);
    const app = await NestFactory.create(App, ...(await adapter()), { logger: false });
    await app.init();
    await app.getHttpAdapter().getInstance().ready?.();
    return listening(app.getHttpServer());
  };
}

/** Each framework with the entry point of the package that is for it. */
export const frameworks = {
  "Express 5": ["express", onExpress("express")],
  "Express 4": ["express", onExpress("express4")],
  Fastify: ["fastify", onFastify],
  Koa: ["koa", onKoa],
  Hono: ["hono", onHono],
  fetch: ["fetch", onFetch],
  "Nest on Express": ["nest", onNest("{*path}", () => [])],
  "Nest on Fastify": ["nest", onNest("*", async () => [new (await import("@nestjs/platform-fastify")).FastifyAdapter()])],
};

/** Starts an application for a test, and returns how to ask it. */
export async function start(context, name, make) {
  const [entry, serve] = frameworks[name];
  const api = await import(`ratelimit-rs/${entry}`);
  return served(context, await serve(api, make(api)));
}

/** Lets a server listen until a test ends, and returns how to ask it. */
export async function served(context, server) {
  // After a stall, the server could close an idle connection just as the client reuses it.
  server.keepAliveTimeout = 0;
  await listening(server);
  const { port } = server.address();
  context.after(() => {
    server.close();
    server.closeAllConnections();
  });
  return { port, ask: (path, options) => ask(port, path, options) };
}

/** Asks several times, and returns the statuses. */
export async function statuses(app, path, count, options) {
  const found = [];
  for (let index = 0; index < count; index++) found.push((await app.ask(path, options)).status);
  return found;
}

/** Asks over a socket. `headers` is a list of names and values, as they are sent. */
export function ask(port, path, { method = "GET", headers = [], agent, json } = {}) {
  const all = ["host", "localhost", ...headers.flat(), ...(json ? ["content-type", "application/json"] : [])];
  return new Promise((resolve, reject) => {
    const request = httpRequest({ port, path, method, headers: all, agent }, async (response) => {
      const parts = [];
      response.on("data", (part) => parts.push(part));
      response.on("error", reject);
      response.on("end", () => {
        resolve({ status: response.statusCode, headers: response.headers, body: Buffer.concat(parts).toString() });
      });
    });
    request.on("error", reject).end(JSON.stringify(json));
  });
}
