// @fastify/rate-limit, and its translation by the guide.
import theirPlugin from "@fastify/rate-limit";
import Fastify from "fastify";
import { rateLimit } from "ratelimit-rs/fastify";
import { counterPerMax, headSharesGet } from "./accepted.mjs";
import { COUNTS, handle, KEYS, logIn, ROUTES, readCache, SKIPS, withoutUndefined } from "./requests.mjs";

export function generate(random) {
  const limit = () => ({
    count: random.maybe(0.85, 0, 1, 2, 2, 3, 3, 8, 8),
    countBy: random.maybe(0.15, ...Object.keys(COUNTS)),
    window: random.maybe(0.7, "1 minute", "1 hour", 3_600_000),
    key: random.maybe(0.45, ...Object.keys(KEYS)),
    skip: random.maybe(0.2, ...Object.keys(SKIPS)),
    hook: random.maybe(0.25, "onRequest", "preParsing", "preValidation", "preHandler"),
    buildsError: random.maybe(0.15),
  });
  const scope = (probability) => ({
    plugin: random.maybe(probability, { ...limit(), global: random.maybe(0.35, false, false, true) }),
    login: random.maybe(0.3, "before", "after"),
    cache: random.maybe(0.25, "onRequest", "preHandler"),
  });
  const route = () => ({
    limit: random.maybe(0.55, limit(), limit(), limit(), false),
    login: random.maybe(0.25, "onRequest", "preHandler"),
    inScope: random.maybe(0.4),
    takesOptions: random.maybe(0.5),
  });
  const app = { site: scope(0.95), scope: scope(0.25), a: route(), b: route(), c: route() };
  // Without `await`, we warn that a later hook cannot keep its order.
  const hasHook = [app.site.plugin, app.a.limit, app.b.limit, app.c.limit].some((limit) => limit?.hook);
  app.site.unawaited = random.maybe(hasHook ? 0 : 0.3);
  return { ...app, errorHandler: random.maybe(0.3), optionalLogin: random.maybe(0.4) };
}

export const ACCEPTED = [counterPerMax, headSharesGet];

export function limitsOn(description, route) {
  const { limit, inScope } = description[route] ?? {};
  const own = limit && { ...limit, isOfRoute: true };
  return [description.site?.plugin, inScope && description.scope?.plugin, own].filter(Boolean);
}

const tooMany = () => Object.assign(new Error("slow down"), { statusCode: 429 });

/** The options that the application had before its migration. */
function oldOptions(limit, trace) {
  function errorResponseBuilder() {
    trace.push(`denial at ${limit.count}`);
    return tooMany();
  }
  return withoutUndefined({
    max: limit.countBy ? COUNTS[limit.countBy](limit.count ?? 5) : limit.count,
    timeWindow: limit.window,
    global: limit.global,
    hook: limit.hook,
    keyGenerator: KEYS[limit.key],
    allowList: SKIPS[limit.skip],
    errorResponseBuilder: limit.buildsError && errorResponseBuilder,
  });
}

function translated({ allowList, errorResponseBuilder, ...kept }) {
  return withoutUndefined({ ...kept, skip: allowList, onDenied: errorResponseBuilder });
}

function translatedPlugin(old, { errorHandler }) {
  const options = { ...translated(old), countPreflight: true, rollBack: false };
  if ((old.max ?? old.timeWindow ?? old.global) === undefined) options.max = 1000;
  if (errorHandler) options.onDenied ??= tooMany;
  return options;
}

export async function start(description, isOurs, trace) {
  async function authenticate(request, reply) {
    if (!logIn(request, trace, description)) return reply.code(401).send();
  }

  async function serveCached(request, reply) {
    const status = readCache(request, trace);
    if (status) return reply.code(status).send();
  }

  function register(scope, old) {
    if (isOurs) return scope.register(rateLimit, translatedPlugin(old, description));
    return scope.register(theirPlugin, old);
  }

  const routeOptions = (old) => (isOurs ? translated(old) : old);

  async function fill(scope, names, level = {}) {
    if (level.login === "before") scope.addHook("onRequest", authenticate);
    const registration = level.plugin && register(scope, oldOptions(level.plugin, trace));
    // The peer limits nothing without `await`, but a migration may lose it.
    if (!isOurs || !level.unawaited) await registration;
    if (level.login === "after") scope.addHook("onRequest", authenticate);
    if (level.cache) scope.addHook(level.cache, serveCached);
    for (const name of names) {
      const { limit, login, takesOptions } = description[name] ?? {};
      scope.route({
        method: takesOptions ? ["GET", "POST", "OPTIONS"] : ["GET", "POST"],
        url: `/${name}`,
        config: { rateLimit: limit && routeOptions(oldOptions(limit, trace)) },
        ...(login && { [login]: authenticate }),
        handler: async (request, reply) => reply.code(handle(request, trace)).send(),
      });
    }
  }

  const app = Fastify({ trustProxy: "127.0.0.1" });
  if (description.errorHandler) {
    app.setErrorHandler((error, _request, reply) => {
      trace.push("error handler");
      reply.code(error.statusCode ?? 500).send();
    });
  }
  const inner = ROUTES.filter((name) => description[name]?.inScope);
  const outer = ROUTES.filter((name) => !inner.includes(name));
  await fill(app, outer, description.site);
  await app.register((scope) => fill(scope, inner, description.scope));
  return {
    send: async (message) => (await app.inject(message)).statusCode,
    close: () => app.close(),
  };
}
