// @nestjs/throttler, and its translation by the guide.
import { All, Catch, Controller, Get, HttpException, Module, Req, UseGuards } from "@nestjs/common";
import { APP_FILTER, APP_GUARD, NestFactory } from "@nestjs/core";
import { SkipThrottle, Throttle, ThrottlerGuard, ThrottlerModule, ThrottlerStorageService } from "@nestjs/throttler";
import { RateLimit, RateLimitException, RateLimitModule, SkipRateLimit } from "ratelimit-rs/nest";
import { blockCoversWindow, DenialsAreFree, limitBeatsSkip, preflightsAreFree } from "./accepted.mjs";
import { handle, KEYS, logIn, ROUTES, SKIPS, WINDOWS_MS, withFallback } from "./requests.mjs";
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
  const route = () => ({ ...level(), inSecond: random.maybe(0.3), all: random.maybe(0.7) });
  return {
    limit: limit(),
    hourly: random.maybe(0.2, 3, 6),
    skip: random.maybe(0.25, ...Object.keys(SKIPS)),
    login: random.maybe(0.35, "before", "after"),
    filter: random.maybe(0.35, "http", "everything"),
    isAsync: random.maybe(0.2),
    countPreflight: random.maybe(0.3),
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

class RecordingStorage extends ThrottlerStorageService {
  constructor(denials) {
    super();
    this.denials = denials;
  }

  fireHitCount(key, name, ttl) {
    super.fireHitCount(key, name, ttl);
    this.denials.record(() => this.getHitExpirations(key, name).pop());
  }
}

/** The parts of the application that depend on the library, before the migration. */
function withThrottler(description, denials) {
  function throttlers(own, above) {
    const { lockoutMs, window } = effective(description, above, own);
    const common = (windowMs) => ({ getTracker: KEYS[own.key], blockDuration: blockCoversWindow(lockoutMs, windowMs) });
    const { hour } = WINDOWS_MS;
    return {
      default: { ...common(WINDOWS_MS[window]), limit: own.count, ttl: WINDOWS_MS[own.window] },
      ...(description.hourly && { hourly: { ...common(hour), limit: description.hourly, ttl: hour } }),
    };
  }
  return {
    caught: [HttpException],
    decorators(level, above) {
      const skips = limitBeatsSkip(level);
      const decorators = skips === undefined ? [] : [SkipThrottle({ default: skips, hourly: skips })];
      return level.limit ? [...decorators, Throttle(throttlers(level.limit, above))] : decorators;
    },
    root(guardsBefore, guardsAfter) {
      const skip = preflightsAreFree(SKIPS[description.skip], description);
      const options = {
        throttlers: Object.entries(throttlers(effective(description))).map(([name, each]) => ({ name, ...each })),
        skipIf: skip && ((context) => skip(requestOf(context))),
        storage: new RecordingStorage(denials),
      };
      return {
        imports: [configured(ThrottlerModule, options, description)],
        providers: [...guardsBefore, { provide: APP_GUARD, useClass: ThrottlerGuard }, ...guardsAfter],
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
      skip: SKIPS[description.skip],
      countPreflight: description.countPreflight,
      onDenied: description.filter === "everything" ? () => new HttpException("slow down", 429) : undefined,
    };
  }
  return {
    caught: [HttpException, RateLimitException],
    decorators({ limit, skips }, above) {
      const decorators = skips === undefined ? [] : [SkipRateLimit({ default: skips })];
      return limit ? [...decorators, RateLimit(optionsOf(above, limit))] : decorators;
    },
    root: (guardsBefore, guardsAfter) => ({
      imports: [configured(RateLimitModule, optionsOf(), description), moduleOf({ providers: guardsAfter })],
      providers: guardsBefore,
    }),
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

export async function start(description, isOurs, trace) {
  const denials = new DenialsAreFree();
  const library = isOurs ? translated(description) : withThrottler(description, denials);
  const guard = { canActivate: (context) => logIn(requestOf(context), trace) };
  const decoratorsOf = (level, above) => [
    ...library.decorators(level, above),
    ...(level.login ? [UseGuards(guard)] : []),
  ];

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
      const decorators = [route.all ? All(name) : Get(name), ...decoratorsOf(route, level.limit)];
      Reflect.decorate(decorators, prototype, name, Object.getOwnPropertyDescriptor(prototype, name));
    }
    return Reflect.decorate([Controller(), ...decoratorsOf(level)], Routes);
  }

  const second = ROUTES.filter((name) => description[name]?.inSecond);
  const first = ROUTES.filter((name) => !second.includes(name));
  const controllers = [controllerOf(first, description.first), controllerOf(second, description.second)];
  const guards = (place) => (description.login === place ? [{ provide: APP_GUARD, useValue: guard }] : []);
  const { imports, providers } = library.root(guards("before"), guards("after"));
  if (description.filter) providers.push(filterOf(description.filter === "http" ? library.caught : [], trace));

  const options = { logger: false, abortOnError: false, bodyParser: false };
  const app = await NestFactory.create(moduleOf({ imports, providers, controllers }), options);
  app.set("trust proxy", 1);
  await app.init();
  return {
    send: async (message) => denials.endRequest(await sendTo(app.getHttpAdapter().getInstance(), message)),
    close: () => app.close(),
  };
}
