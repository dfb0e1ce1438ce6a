import type { FastifyInstance, FastifyReply, FastifyRequest, RouteOptions } from "fastify";
import { finished } from "node:stream";
import type { Decision } from "../engine/decision.js";
import { misuse, wrongType } from "../internal.js";
import { type AttachedLimit, attach, measurable } from "./attach.js";
import { chargesOf } from "./charges.js";
import { type CompatibleOptions, isCompatible } from "./compatible.js";
import { isWindowed, withLimit } from "./fastify-options.js";
import { holdForRefunds } from "./hold-response.js";
import { dropIfDisconnected, releaseLater, watchOf } from "./leases.js";
import type { Denial } from "./limit.js";
import { namedLimitsOf } from "./named.js";
import { checkTrust, errorOf, node, refundLater, routeName, unlessResponded } from "./node.js";
import { DEFAULTS, type Defaults, type Limit, type LimitOptions, inherited } from "./options.js";
import { type MaybePromise, type Platform, isPromise, then } from "./platform.js";
import { notePassed } from "./settle-by-name.js";
import { type Warn, noResponse, warnOnce } from "./warnings.js";

export * from "./exports.js";
export { refund, reset, settle } from "./settle-by-name.js";

const HOOKS = ["onRequest", "preParsing", "preValidation", "preHandler"] as const;
type HookName = (typeof HOOKS)[number];

/** Options of a Fastify limit, for the plugin or for a single route. */
export interface FastifyOptions
  extends LimitOptions<FastifyRequest, FastifyReply>, CompatibleOptions<FastifyRequest, FastifyReply> {
  /**
   * Sends a custom response to a denied request, or returns its body. The status and the rate limit headers are already
   * set.
   *
   * @param request - The denied request.
   * @param reply - The reply to send.
   * @param decision - The denial.
   */
  readonly onDenied?: ((request: FastifyRequest, reply: FastifyReply, decision: Decision) => unknown) | undefined;
  /**
   * The lifecycle hook in which the limit is checked. A key from the body needs `"preHandler"`. Defaults to
   * `"onRequest"`.
   */
  readonly hook?: HookName | undefined;
  /** Gives each route separate counters. Defaults to `false`. */
  readonly perRoute?: boolean | undefined;
}

/** A limit with its options, for the plugin or for a route's `config.rateLimit`. */
export interface FastifyLimit extends FastifyOptions {
  /** A policy string such as `"100/minute"`, policy objects, a limiter, or a function that chooses per request. */
  readonly limit: Limit<FastifyRequest, FastifyReply>;
}

/** A route's fixed window in the form of `@fastify/rate-limit`. If that plugin is registered too, it enforces this one. */
interface WindowedLimit extends FastifyOptions {
  /** Requests per window, or a function that returns that number for each request. */
  readonly max: number | ((request: FastifyRequest) => MaybePromise<number>);
  /** The window length in milliseconds, or a string such as `"1 minute"`. */
  readonly timeWindow: number | string;
  /** Omit it: `max` and `timeWindow` replace it. */
  readonly limit?: undefined;
}

/** The plugin options that route limits inherit. */
type RouteDefaults = Defaults & Pick<FastifyOptions, "hook">;

/** Options of the Fastify plugin. Without `limit`, only routes with their own `config.rateLimit` are limited. */
export type PluginOptions =
  | FastifyLimit
  | (RouteDefaults & {
      /** Omit it to limit only the routes that configure their own limit. */
      readonly limit?: undefined;
    });

declare module "fastify" {
  interface FastifyContextConfig {
    /** This route's own limit, checked after the application's. `false` exempts the route from all limits. */
    rateLimit?: FastifyLimit | WindowedLimit | string | false;
  }
}

const fastify: Platform<FastifyRequest, FastifyReply> = {
  hasAddress: true,
  method: ({ method }) => method,
  path: ({ routeOptions, url }) => routeOptions.url ?? url,
  lines: ({ raw }, name) => node.lines(raw, name),
  address: ({ ip }) => ip,
  peer: ({ raw }) => node.peer(raw),
  identity: ({ raw }) => raw,
  isWorker: node.isWorker,
  checkTrust,
  route: ({ routeOptions: { method, url } }) => routeName(method, url),
  runLater: 'write hook: "preHandler"',
};

/** Whether any route is exempt. If none is, we skip reading `routeOptions`, which Fastify builds per request. */
let hasUnlimitedRoutes = false;
/** Whether any limit can be a concurrency limit. If none can, handlers are not wrapped. */
let mayHaveLeases = false;

type Attached = AttachedLimit<FastifyRequest, FastifyReply, FastifyOptions>;
type Done = (error?: Error) => void;

/** A limit, and the hook in which it is checked. */
interface Hook {
  readonly name: HookName;
  run(request: FastifyRequest, reply: FastifyReply, done: Done): void;
}

/** Normalizes a bare limit to an options object. */
function withOptions(given: unknown): Partial<FastifyLimit> {
  return (isCompatible(given) ? given : { limit: given }) as Partial<FastifyLimit>;
}

function hookOf(given: unknown, scope: Scope, route?: string): Hook & { readonly limit: Attached } {
  const defaults = (route === undefined ? undefined : scope[LIMITED]) ?? {};
  const { limit: own, hook: name = defaults.hook ?? "onRequest", ...options } = withOptions(isWindowed(given) ? withLimit(given) : given);
  if (!HOOKS.includes(name)) wrongType("hook", name, `one of ${HOOKS.join(", ")}`);
  // All scopes of an application have the same server.
  const limit: Attached = attach(fastify, [own, options], inherited(defaults, route ?? ""), namedLimitsOf(scope.server));
  mayHaveLeases ||= typeof limit.source === "function" || "leaseGate" in limit.source;

  function rateLimit(request: FastifyRequest, reply: FastifyReply, done: Done): void {
    const charges = chargesOf(request.raw);
    const { is404 } = request;
    // A route's handler can pass the request on with `reply.callNotFound`.
    if (is404) charges.hasRun = charges.isRouted;
    else charges.isRouted = true;
    if ((hasUnlimitedRoutes || is404) && request.routeOptions.config.rateLimit === false) return done();
    notePassed(request, limit);
    const evaluated = then(limit.evaluate(request, reply), (denial) => {
      releaseLater(charges, reply.raw, reply);
      // Something else, such as a timeout, responded while the limit was being checked.
      if (reply.sent) return refundLater(charges, reply.raw);
      for (const name of charges.stale) reply.removeHeader(name);
      for (const [name, value] of charges.fields) reply.header(name, value);
      holdForRefunds(charges, reply.raw);
      if (denial !== null) return deny(request, reply, denial, limit.warn);
      if (dropIfDisconnected(charges, reply.raw)) return;
      refundLater(charges, reply.raw);
      return done();
    });
    if (isPromise(evaluated)) evaluated.then(undefined, (error) => done(errorOf(error)));
  }
  return { name, run: rateLimit, limit };
}

function deny(request: FastifyRequest, reply: FastifyReply, denial: Denial<FastifyOptions>, warn: Warn): unknown {
  const { refusal, decision, onDenied } = denial;
  // Sent as bytes, because Fastify adds a charset to a string's content type.
  const send = () => void reply.header("content-type", refusal.contentType).send(Buffer.from(refusal.body));
  reply.code(refusal.status);
  if (onDenied === undefined || decision === null) return send();
  const result = onDenied(request, reply, decision);
  // A reply is a thenable that settles only once it is sent, so it must not be awaited here.
  return then(result === reply ? undefined : result, (body) => {
    const isBody = typeof body === "string" || body instanceof Error || body?.constructor === Object;
    if (isBody && !reply.sent) return void reply.send(body);
    unlessResponded(reply.raw, () => {
      noResponse(warn, '(request, reply) => reply.send("slow down")');
      send();
    });
  });
}

/** Adapts the function to the signature of its Fastify hook. */
function handlerOf({ name, run }: Hook): never {
  const withPayload = (request: FastifyRequest, reply: FastifyReply, _: unknown, done: Done) => run(request, reply, done);
  return (name === "preParsing" ? withPayload : run) as never;
}

/** The property that holds a scope's route defaults. The plugin may be registered several times. */
const LIMITED = Symbol.for("ratelimit-rs.limited");
/** Marks the config of a route whose hook is already installed. */
const HOOKED = Symbol.for("ratelimit-rs.hooked");

type Scope = FastifyInstance & { [LIMITED]?: RouteDefaults };

function isForOtherPlugin(own: unknown, scope: Scope): boolean {
  return isWindowed(own) && scope.hasPlugin("@fastify/rate-limit");
}

/** Installs the limits from the routes' `config.rateLimit`. */
function limitRoutes(app: FastifyInstance, warn: Warn): void {
  let last: { readonly name: string; readonly hook: Hook } | undefined;
  app.addHook("onRoute", function (this: Scope, route: RouteOptions) {
    const own = route.config?.rateLimit;
    const name = routeName(route.method, route.url);
    const isMisplaced = Object.entries({ ...route, ...route.config }).some(([key, value]) => value && /^rate_?limit$/i.test(key));
    if (own === undefined && isMisplaced) {
      warn("not_attached", `the limit of ${name} is not read. Write config: { rateLimit: "5/minute" }`, name);
    }
    if (own === false) hasUnlimitedRoutes = true;
    if (own === undefined || own === false) return;
    route.config = Object.assign({ [HOOKED]: true }, route.config);
    if (isForOtherPlugin(own, this)) return;
    // Fastify adds a HEAD route after each GET route. The two share a limit.
    const hook = route.method === "HEAD" && last?.name === name ? last.hook : hookOf(own, this, name);
    last = { name, hook };
    route[hook.name] = [route[hook.name] ?? [], handlerOf(hook)].flat() as never;
  });
  app.addHook("onRoute", (route) => {
    if (mayHaveLeases) route.handler = watched(route.handler);
  });
}

/** Makes a request keep its places until its async handler has ended. */
function watched(handler: RouteOptions["handler"]): RouteOptions["handler"] {
  const wrapper: typeof handler = function (request, reply) {
    const watch = watchOf(reply.raw);
    if (watch === undefined) return handler.call(this, request, reply);
    // After a disconnect, a handler that returns `reply` resolves too early or never, depending on Fastify's version.
    let isComplete = true;
    const { then } = reply;
    const stuck = new Promise<void>((resolve) => {
      reply.then = (...given) => {
        isComplete = false;
        finished(reply.raw, () => reply.sent || resolve());
        then.apply(reply, given);
      };
    });
    const result = handler.call(this, request, reply);
    if (!isPromise(result)) return result;
    // A thenable, such as a query builder, must run only once.
    const promise = Promise.resolve(result);
    void watch.during(Promise.race([promise.catch(() => {}), stuck]), () => isComplete);
    return promise;
  };
  // Tracing plugins report the name.
  return Object.defineProperty(wrapper, "name", { value: handler.name });
}

/**
 * Limits what Fastify exposes only through its requests: the not-found handlers, and routes that were added before the
 * plugin ran, as happens after `register` without `await`.
 */
function limitUnseenRoutes(app: FastifyInstance, warn: Warn): void {
  const hasEarlierRoutes = app.printRoutes() !== "(empty tree)";
  const hooks = new Map<unknown, Map<string, Hook | null>>();
  const instead = "Write await app.register(rateLimit) before the route";

  function make(own: unknown, scope: Scope, name: string, isNotFound: boolean): Hook | null {
    if (isForOtherPlugin(own, scope)) {
      warn("not_attached", `the limit of ${name} is left to @fastify/rate-limit. Register both plugins with await, before the route`, name);
      return null;
    }
    try {
      const hook = hookOf(own, scope, name);
      // `reply.callNotFound` runs no other hook.
      if (isNotFound) return { ...hook, name: "preHandler" };
      // The first hook after the route's own `onRequest`, which may authenticate.
      if (hook.name === "onRequest") return { ...hook, name: "preParsing" };
      warn("not_attached", `the limit of ${name} is asked before the route's own ${hook.name}. ${instead}`, name);
      return hook;
    } catch (error) {
      warn("not_attached", `the limit of ${name} is off: ${error}${isNotFound ? "" : `. ${instead} to see this at start`}`, name);
      return null;
    }
  }

  function find({ routeOptions: { config, method, url }, server, is404 }: FastifyRequest): Hook | null | undefined {
    const own = config.rateLimit;
    if (own === undefined || own === false || HOOKED in config) return null;
    const name = is404 ? `not found ${server.prefix || "/"}` : routeName(method, url);
    const routes = hooks.get(own) ?? new Map<string, Hook | null>();
    if (!routes.has(name)) hooks.set(own, routes.set(name, make(own, server, name, is404)));
    return routes.get(name);
  }

  hasUnlimitedRoutes ||= hasEarlierRoutes;
  for (const name of HOOKS.slice(hasEarlierRoutes ? 1 : -1)) {
    addHook(app, {
      name,
      run(request, reply, done) {
        const hook = hasEarlierRoutes || request.is404 ? find(request) : null;
        return hook?.name === name ? hook.run(request, reply, done) : done();
      },
    });
  }
}

function addHook(app: FastifyInstance, hook: Hook): void {
  app.addHook(hook.name as "onRequest", handlerOf(hook));
}

/** The plugin options that are valid without a limit. The last three are Fastify's own. */
const WITHOUT_LIMIT = [...DEFAULTS, "hook", "prefix", "logLevel", "logSerializers"];

/** The limits that the plugin has added to each scope, for metrics. */
const limitsOf = new WeakMap<Scope, Attached[]>();

function register(app: Scope, options: Partial<FastifyLimit>): void {
  const warn = options.enabled === false ? () => {} : warnOnce();
  const unused = Object.keys(options).filter((name) => !WITHOUT_LIMIT.includes(name));
  if (options.limit !== undefined) {
    const hook = hookOf(options, app);
    const limits = [...(limitsOf.get(app) ?? []), hook.limit];
    limitsOf.set(measurable(app, limits), limits);
    addHook(app, hook);
  } else if (unused.length > 0) {
    const instead = 'Write limit: "100/minute", or give them to a route';
    warn("missing_limit", `the plugin has no limit, so these options have no effect: ${unused.join(", ")}. ${instead}`);
  }
  if (app[LIMITED] === undefined) {
    limitRoutes(app, warn);
    limitUnseenRoutes(app, warn);
  }
  if (Object.hasOwn(app, LIMITED)) return;
  // A scope inherits its parent's properties. When given with a limit, `enabled` applies to that limit only.
  const enabled = (options.limit === undefined ? options.enabled : undefined) ?? app[LIMITED]?.enabled;
  app[LIMITED] = { ...app[LIMITED], ...options, enabled };
}

/**
 * Registers the rate limit hooks. Pass it to `app.register` instead of calling it.
 *
 * @param app - The Fastify instance or scope to limit.
 * @param options - The limit and its options.
 * @param done - Fastify's completion callback.
 */
function plugin(app: FastifyInstance, options: PluginOptions, done: Done): void {
  if (typeof app?.addHook !== "function") {
    misuse("limit", 'here rateLimit is a plugin. Write await app.register(rateLimit, { limit: "100/minute" })');
  }
  try {
    register(app, withOptions(options));
  } catch (error) {
    return done(error as Error);
  }
  done();
}

/**
 * A Fastify plugin that rate-limits the scope it is registered in, and responds with 429 to requests over the limit.
 * Register it before the routes. The default key is `request.ip`, which follows Fastify's `trustProxy` setting.
 *
 * ```js
 * await app.register(rateLimit, { limit: "100/minute" });
 * app.post("/login", { config: { rateLimit: "5/minute" } }, login);
 * ```
 *
 * - A route's limit runs after the plugin's, and after the route's own hooks of the same name. `setNotFoundHandler`
 *   takes the same `config`. Outside the plugin's scope, `config.rateLimit` is ignored.
 * - For two limits on a route, register the plugin with the first in an encapsulated scope that contains the route.
 * - A route that inherits the plugin's store gets a default name such as `POST /login`, which clients see.
 * - Without `limit`, `enabled: false` disables the limits of all routes.
 * - If you do not `await` the registration, an invalid route option is only a warning, on the route's first request.
 *
 * @param app - The Fastify instance or scope to limit, which `app.register` supplies.
 * @param options - The limit and its options.
 * @param done - Fastify's completion callback, which `app.register` supplies.
 */
export const rateLimit = Object.assign(plugin, {
  // Skip Fastify's encapsulation, so that the hooks apply to the caller's scope.
  [Symbol.for("skip-override")]: true,
  [Symbol.for("fastify.display-name")]: "ratelimit-rs",
});

export default rateLimit;
