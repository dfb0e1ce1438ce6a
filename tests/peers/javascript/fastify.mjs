// @fastify/rate-limit, and its translation by the guide.
import theirPlugin from "@fastify/rate-limit";
import LocalStore from "@fastify/rate-limit/store/LocalStore.js";
import Fastify from "fastify";
import { rateLimit } from "ratelimit-rs/fastify";
import { awaitsRegistration, counterPerMax, DenialsAreFree, headSharesGet, preflightsAreFree } from "./accepted.mjs";
import { COUNTS, handle, KEYS, logIn, ROUTES, SKIPS, withoutUndefined } from "./requests.mjs";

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
  return { ...app, errorHandler: random.maybe(0.3), countPreflight: random.maybe(0.3) };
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

function translatedPlugin(old, { errorHandler, countPreflight }) {
  const options = { ...translated(old), countPreflight };
  if (old.max === undefined && old.timeWindow === undefined) options.max = 1000;
  if (errorHandler) options.onDenied ??= tooMany;
  return options;
}

function recordingStore(denials) {
  return class RecordingStore {
    #store = new LocalStore();

    incr(key, callback, timeWindow, max) {
      const counter = counterPerMax(key, max);
      denials.record(() => this.#store.decr(counter, () => {}, timeWindow));
      this.#store.incr(counter, callback, timeWindow, max);
    }

    child() {
      return new RecordingStore();
    }
  };
}

export async function start(description, isOurs, trace) {
  const denials = new DenialsAreFree();

  async function authenticate(request, reply) {
    if (!logIn(request, trace)) return reply.code(401).send();
  }

  function register(scope, old) {
    if (isOurs) return scope.register(rateLimit, translatedPlugin(old, description));
    const allowList = preflightsAreFree(old.allowList, description);
    return scope.register(theirPlugin, { ...old, allowList, store: recordingStore(denials) });
  }

  function routeOptions(old) {
    if (isOurs) return translated(old);
    return old.allowList ? { ...old, allowList: preflightsAreFree(old.allowList, description) } : old;
  }

  async function fill(scope, names, level = {}) {
    if (level.login === "before") scope.addHook("onRequest", authenticate);
    const registration = level.plugin && register(scope, oldOptions(level.plugin, trace));
    if (awaitsRegistration(isOurs, level)) await registration;
    if (level.login === "after") scope.addHook("onRequest", authenticate);
    for (const name of names) {
      const { limit, login, takesOptions } = description[name] ?? {};
      const methods = takesOptions ? ["GET", "POST", "OPTIONS"] : ["GET", "POST"];
      scope.route({
        method: isOurs ? methods : headSharesGet(methods),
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
    send: async (message) => denials.endRequest((await app.inject(message)).statusCode),
    close: () => app.close(),
  };
}
