// @nestjs/throttler, and its translation by the guide.
import { All, Catch, Controller, Get, HttpException, Module, Req, UseGuards } from "@nestjs/common";
import { APP_FILTER, APP_GUARD, APP_INTERCEPTOR, NestFactory } from "@nestjs/core";
import { SkipThrottle, Throttle, ThrottlerGuard, ThrottlerModule } from "@nestjs/throttler";
import { RateLimit, RateLimitException, RateLimitModule, SkipRateLimit } from "ratelimit-rs/nest";
import { of } from "rxjs";
import { cacheHitsAreFree, guessesLockOut, lockoutKeepsCounters } from "./accepted.mjs";
import { handle, KEYS, logIn, ROUTES, readCache, SKIPS, WINDOWS_MS, withFallback } from "./requests.mjs";
import { sendTo } from "./server.mjs";

const DEFAULT_LIMIT = { count: 2, window: "minute" };

export function generate(random) {
  const limit = () => ({
    count: random.maybe(0.85, 1, 2, 3, 5),
    window: random.maybe(0.6, "minute", "hour"),
    key: random.maybe(0.4, ...Object.keys(KEYS)),
    blockMs: random.maybe(0.25, 1000, 120_000, 7_200_000),
  });
  const level = () => ({
    limit: random.maybe(0.35, limit()),
    skips: random.maybe(0.3, true, false),
    login: random.maybe(0.2),
  });
  // Which module provides the throttler's global guard. By default the root module does.
  const provider = random.maybe(0.45, "imported", "none");
  const route = () => ({
    ...level(),
    inSecond: random.maybe(0.3),
    all: random.maybe(0.7),
    // The route has the throttler's guard itself, before or after a login.
    guard: provider === "none" ? random.maybe(0.7, "before", "after") : random.maybe(0.3, "after"),
    // The migration uses the remedy for `guessesLockOut`.
    allowsGuesses: random.maybe(0.3),
  });
  return {
    provider,
    limit: limit(),
    hourly: random.maybe(0.2, 3, 6),
    skip: random.maybe(0.25, ...Object.keys(SKIPS)),
    login: random.maybe(0.45, "before", "after", "imported"),
    optionalLogin: random.maybe(0.3),
    cache: random.maybe(0.35),
    filter: random.maybe(0.35, "http", "everything"),
    isAsync: random.maybe(0.2),
    first: level(),
    second: level(),
    a: route(),
    b: route(),
    c: route(),
  };
}

const moduleOf = (metadata) => Reflect.decorate([Module(metadata)], class {});
const requestOf = (context) => context.switchToHttp().getRequest();

/** Returns a limit with what it inherits from the levels above it. */
function effective(description, ...limits) {
  const limit = Object.assign({}, DEFAULT_LIMIT, description.limit, ...limits);
  const windowsMs = [WINDOWS_MS[limit.window], ...(description.hourly ? [WINDOWS_MS.hour] : [])];
  return { ...limit, lockoutMs: limit.blockMs ?? Math.max(...windowsMs) };
}

export const ACCEPTED = [lockoutKeepsCounters, cacheHitsAreFree, guessesLockOut];

/** Returns the limit of a route, and then those that it may replace. */
export function limitsOn(description, name) {
  const { limit, inSecond, guard, allowsGuesses } = description[name] ?? {};
  const above = description[inSecond ? "second" : "first"]?.limit;
  const traits = { hourly: description.hourly ?? Infinity, afterGuards: guard === "after" };
  const own = { ...effective(description, above, limit), ...traits };
  if (allowsGuesses || description.provider === "none") return [own];
  return [own, effective(description, above), effective(description)];
}

/** The parts of the application that depend on the library, before the migration. */
function withThrottler(description) {
  /** Leaves out the routes that have the guard themselves, which would count twice. */
  class GlobalGuard extends ThrottlerGuard {
    async shouldSkip(context) {
      return description[context.getHandler().name]?.guard !== undefined;
    }
  }

  function throttlers(own) {
    const common = { getTracker: KEYS[own.key], blockDuration: own.blockMs };
    const { hour } = WINDOWS_MS;
    return {
      default: { ...common, limit: own.count, ttl: WINDOWS_MS[own.window] },
      ...(description.hourly && { hourly: { ...common, limit: description.hourly, ttl: hour } }),
    };
  }

  function decorators({ limit, skips }) {
    return [
      skips !== undefined && SkipThrottle({ default: skips, hourly: skips }),
      limit && Throttle(throttlers(limit)),
    ];
  }

  return {
    caught: [HttpException],
    onController: decorators,
    onRoute(route, _controller, login) {
      const guards = { before: [ThrottlerGuard, login], after: [login, ThrottlerGuard] }[route.guard];
      return [...decorators(route), guards && UseGuards(...guards)];
    },
    module({ imports, before, after }) {
      const skip = SKIPS[description.skip];
      const guards = description.provider === "none" ? [] : [{ provide: APP_GUARD, useClass: GlobalGuard }];
      const options = {
        throttlers: Object.entries(throttlers(effective(description))).map(([name, each]) => ({ name, ...each })),
        skipIf: skip && ((context) => skip(requestOf(context))),
      };
      return {
        imports: [...imports, configured(ThrottlerModule, options, description)],
        providers: [...before, ...guards, ...after],
      };
    },
  };
}

/** The same parts after the migration. */
function translated(description) {
  function optionsOf(...limits) {
    const { count, window, key, lockoutMs } = effective(description, ...limits);
    const hourly = description.hourly ? `; sliding ${description.hourly}/hour` : "";
    return {
      limit: `sliding ${count}/${window}${hourly}`,
      perRoute: true,
      lockoutMs,
      key: withFallback(KEYS[key]),
      // A function keeps the limit behind a login that came before the throttler.
      skip: SKIPS[description.skip] ?? (description.login === "before" ? () => false : undefined),
      countPreflight: true,
      onDenied: description.filter === "everything" ? () => new HttpException("slow down", 429) : undefined,
    };
  }

  const isGlobal = description.provider !== "none";
  const skipping = (skips) => skips !== undefined && SkipRateLimit({ default: skips });
  return {
    caught: [HttpException, RateLimitException],
    // A limit that the throttler ignored, for a skip or for lack of a guard, is removed.
    onController: ({ limit, skips }) => [skipping(skips), isGlobal && !skips && limit && RateLimit(optionsOf(limit))],
    onRoute({ limit, skips, guard, allowsGuesses }, controller, login) {
      const logsIn = guard && UseGuards(login);
      const isSkipped = skips ?? controller.skips;
      const needsLimit = guard || (isGlobal && (limit || (controller.skips && controller.limit)));
      if (isSkipped || !needsLimit) return [skipping(skips), logsIn];
      const afterGuards = guard === "after";
      const own = RateLimit({ ...optionsOf(controller.limit, limit), afterGuards });
      return [afterGuards && allowsGuesses ? SkipRateLimit() : skipping(skips), logsIn, own];
    },
    module({ imports, before, after }) {
      if (!isGlobal) return { imports, providers: [...before, ...after] };
      const limits = configured(RateLimitModule, optionsOf(), description);
      return { imports: [limits, moduleOf({ providers: after }), ...imports], providers: before };
    },
  };
}

function configured(module, options, { isAsync }) {
  return isAsync ? module.forRootAsync({ useFactory: async () => options }) : module.forRoot(options);
}

function filterOf(caught, trace) {
  class Filter {
    catch(exception, host) {
      trace.push("filter");
      const response = host.switchToHttp().getResponse();
      response.sendStatus(exception.getStatus?.() ?? 500);
    }
  }
  return { provide: APP_FILTER, useClass: Reflect.decorate([Catch(...caught)], Filter) };
}

function cacheOf(trace) {
  function intercept(context, next) {
    const status = readCache(requestOf(context), trace);
    if (status === undefined) return next.handle();
    context.switchToHttp().getResponse().status(status);
    return of("cached");
  }
  return { provide: APP_INTERCEPTOR, useValue: { intercept } };
}

export async function start(description, isOurs, trace) {
  const library = isOurs ? translated(description) : withThrottler(description);
  const guard = { canActivate: (context) => logIn(requestOf(context), trace, description) };

  function controllerOf(names, level = {}) {
    class Routes {}
    const { prototype } = Routes;
    for (const name of names) {
      const route = description[name] ?? {};
      const handler = (request) => {
        const status = handle(request, trace);
        if (status !== 200) throw new HttpException("wrong", status);
      };
      // The peer tells routes apart by the names of their methods.
      prototype[name] = Object.defineProperty(handler, "name", { value: name });
      Req()(prototype, name, 0);
      const decorators = [route.all ? All(name) : Get(name), ...library.onRoute(route, level, guard)];
      if (route.login && !route.guard) decorators.push(UseGuards(guard));
      Reflect.decorate(decorators.filter(Boolean), prototype, name, Object.getOwnPropertyDescriptor(prototype, name));
    }
    const decorators = [Controller(), ...library.onController(level), level.login && UseGuards(guard)];
    return Reflect.decorate(decorators.filter(Boolean), Routes);
  }

  const second = ROUTES.filter((name) => description[name]?.inSecond);
  const first = ROUTES.filter((name) => !second.includes(name));
  const controllers = [controllerOf(first, description.first), controllerOf(second, description.second)];
  const guards = (place) => (description.login === place ? [{ provide: APP_GUARD, useValue: guard }] : []);
  const authentication = description.login === "imported" ? [moduleOf({ providers: guards("imported") })] : [];
  const metadata = library.module({ imports: authentication, before: guards("before"), after: guards("after") });
  const { imports, providers = [] } =
    description.provider === "imported" ? { imports: [moduleOf(metadata)] } : metadata;
  if (description.cache) providers.push(cacheOf(trace));
  if (description.filter) providers.push(filterOf(description.filter === "http" ? library.caught : [], trace));

  const options = { logger: false, abortOnError: false, bodyParser: false };
  const app = await NestFactory.create(moduleOf({ imports, providers, controllers }), options);
  app.set("trust proxy", 1);
  await app.init();
  return {
    send: (message) => sendTo(app.getHttpAdapter().getInstance(), message),
    close: () => app.close(),
  };
}
