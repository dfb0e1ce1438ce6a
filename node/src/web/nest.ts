// Nest on Express or on Fastify.
import {
  type ArgumentsHost, type CanActivate, Catch, type DynamicModule, type ExceptionFilter, type ExecutionContext,
  type FactoryProvider, HttpException, Module, type ModuleMetadata, type NestInterceptor, type Provider, SetMetadata,
  UseGuards, UseInterceptors,
} from "@nestjs/common";
import { FILTER_CATCH_EXCEPTIONS } from "@nestjs/common/constants.js";
import { APP_FILTER, APP_GUARD, APP_INTERCEPTOR, ApplicationConfig, Reflector } from "@nestjs/core";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Decision } from "../engine/decision.js";
import type { Refusal } from "../http.js";
import { checkOptions, misuse, wrongType } from "../internal.js";
import { type Arguments, type AttachedLimit, attach, measurable } from "./attach.js";
import { chargesOf } from "./charges.js";
import { holdForRefunds } from "./hold-response.js";
import { CLIENT_CLOSED, dropIfDisconnected, releaseLater } from "./leases.js";
import { NamedLimits, namedLimitsOf } from "./named.js";
import { checkTrust, node, refundLater, routeName, sendDenial, sendOneRetryAfter, setHeaders } from "./node.js";
import { type Defaults, type Limit, type LimitOptions, checkTypes, inherited } from "./options.js";
import type { MaybePromise, Platform } from "./platform.js";
import { notePassed } from "./settle-by-name.js";
import type { Settlement } from "./settle.js";
import { noResponse } from "./warnings.js";

export * from "./exports.js";
export { refund, reset, settle } from "./settle-by-name.js";

/**
 * Options of the Nest guard, decorator and module.
 *
 * @typeParam R - The framework's request, or its context in Koa and Hono.
 * @typeParam C - The second argument of callbacks, such as Express's response.
 */
export interface NestOptions<R, C> extends LimitOptions<R, C> {
  /**
   * Returns the exception to throw for a denied request, instead of `RateLimitException`.
   *
   * @param context - The execution context of the denied request.
   * @param decision - The denial.
   */
  readonly onDenied?: ((context: ExecutionContext, decision: Decision) => MaybePromise<Error>) | undefined;
  /** Gives each route separate counters. Defaults to `false`. */
  readonly perRoute?: boolean | undefined;
  /**
   * Checks the limit after all guards, so that the key can come from authentication. Requests that a guard rejects are
   * then not counted. Only for `RateLimitModule` and `@RateLimit`. Defaults to `false`.
   */
  readonly afterGuards?: boolean | undefined;
}

/**
 * Options of `RateLimitModule.forRootAsync`, which builds the limit from other providers.
 *
 * @typeParam R - The framework's request, or its context in Koa and Hono.
 * @typeParam C - The second argument of callbacks, such as Express's response.
 */
export interface AsyncOptions<R, C> extends Pick<ModuleMetadata, "imports">, Pick<FactoryProvider, "inject"> {
  /**
   * Returns the options, including `limit`.
   *
   * @param injected - The providers listed in `inject`, in order.
   */
  useFactory(...injected: any[]): MaybePromise<
    NestOptions<R, C> & {
      /** A policy string such as `"100/minute"`, policy objects, a limiter, or a function that chooses per request. */
      readonly limit: Limit<R, C>;
    }
  >;
}

/** The request or the response of Express, or of Fastify, which has Node's in `raw`. */
type Either<T> = T & { readonly raw?: T; readonly ip?: string };

function raw<T>(either: Either<T>): T {
  return either.raw ?? either;
}

/** A request with its route, as Express or Fastify has it. */
type Routed = Either<IncomingMessage> & {
  readonly route?: { readonly methods: object; readonly path: unknown };
  readonly routeOptions?: { readonly method: string | string[]; readonly url: string };
};
type Options = NestOptions<Routed, unknown>;
type NestLimit = AttachedLimit<Routed, unknown, Options>;

const nest: Platform<Routed, unknown> = {
  hasAddress: true,
  method: (request) => node.method(raw(request)),
  path: (request) => String(request.route?.path ?? request.routeOptions?.url ?? request.url),
  lines: (request, name) => node.lines(raw(request), name),
  address: (request) => request.ip ?? node.peer(raw(request)),
  peer: (request) => node.peer(raw(request)),
  identity: (request) => raw(request),
  isWorker: node.isWorker,
  checkTrust,
  route: ({ route, routeOptions }) =>
    route ? routeName(Object.keys(route.methods), route.path) : routeName(routeOptions?.method, routeOptions?.url),
  runLater: "write afterGuards: true in RateLimitModule or @RateLimit",
  translate({ afterGuards, ...common }: Options) {
    checkTypes({ afterGuards }, "boolean", "afterGuards");
    return [common, { afterGuards }];
  },
};

/** The exception thrown for a denied request. Catch it in an exception filter to customize the response. */
export class RateLimitException extends HttpException {
  /**
   * Creates the exception for a denied request.
   *
   * @param refusal - The default response: its status, content type and body.
   * @param decision - The denial, or `null` if the request was denied for having no key.
   */
  constructor(
    /** The default response: its status, content type and body. */
    readonly refusal: Refusal,
    /** The denial, or `null` if the request was denied for having no key. */
    readonly decision: Decision | null,
  ) {
    const isJson = refusal.contentType.endsWith("json");
    super(isJson ? (JSON.parse(refusal.body) as object) : refusal.body, refusal.status);
  }
}

/**
 * Creates a Nest guard that rate-limits an application, a controller or a route. Only HTTP requests are limited. The
 * default key is `request.ip`, which follows the proxy setting of Express or Fastify.
 *
 * ```js
 * app.useGlobalGuards(rateLimit("100/minute"));
 * ```
 *
 * @typeParam R - The framework's request, or its context in Koa and Hono.
 * @typeParam C - The second argument of callbacks, such as Express's response.
 * @param given - The limit, such as `"100/minute"` or a limiter, followed by options. Alternatively, one options
 *   object that includes `limit`.
 * @throws If the limit or an option is invalid.
 */
export function rateLimit<R = any, C = any>(...given: Arguments<R, C, NestOptions<R, C>>): CanActivate & Settlement<object> {
  const limit: NestLimit = attach(nest, given);
  if (limit.options.afterGuards) misuse("afterGuards", "a guard cannot run after the guards. Write @RateLimit(…)");
  return limit.mark<CanActivate>({ canActivate: (context) => enforce(limit, context) });
}

/** Throws if the limit denies the request. */
async function enforce(limit: NestLimit, context: ExecutionContext): Promise<true> {
  if (context.getType() !== "http") {
    limit.warn("not_attached", `calls of the type ${context.getType()} are not limited. Use a Limiter in their handlers`);
    return true;
  }
  const http = context.switchToHttp();
  const [request, response] = [http.getRequest<Routed>(), http.getResponse<Either<ServerResponse>>()];
  notePassed(request, limit);
  const denial = await limit.evaluate(request, response);
  const charges = chargesOf(raw<IncomingMessage>(request));
  releaseLater(charges, raw(response), response.raw && http.getResponse());
  // A timeout may have responded while the limit was being checked.
  if (!raw(response).headersSent) setHeaders(charges, raw(response));
  holdForRefunds(charges, raw(response));
  if (denial === null) {
    if (dropIfDisconnected(charges, raw(response))) throw new HttpException("Client Closed Request", CLIENT_CLOSED);
    refundLater(charges, raw(response));
    return true;
  }
  const { refusal, decision, onDenied } = denial;
  if (onDenied !== undefined && decision !== null) {
    sendOneRetryAfter(raw(response));
    const exception = await onDenied(context, decision);
    if (typeof exception === "object" && exception !== null) throw exception;
    noResponse(limit.warn, '() => new HttpException("slow down", 429)');
  }
  throw new RateLimitException(refusal, decision);
}

/** A decorator's limit. It is created lazily, once the module's defaults are known. */
type Rule = (defaults: Defaults, named: NamedLimits) => NestLimit;

/** The metadata with the rules of a route or a controller. */
const RULES = "ratelimit-rs.rules";
/**
 * The request property that lists the decorator limits deferred until after the guards. If set, the others were
 * checked.
 */
const WAITING = Symbol.for("ratelimit-rs.waiting");
const reflector = new Reflector();

/** Checks the limits of a route's decorators, or else its controller's, or else the module's default. */
class Limits implements CanActivate, NestInterceptor {
  readonly byDefault: NestLimit | undefined;
  readonly #named: NamedLimits | undefined;

  /** `given` are the arguments of the module. A decorator's guard has none. */
  constructor(given?: readonly unknown[]) {
    if (given !== undefined) this.byDefault = attach(nest, given, {}, (this.#named = new NamedLimits()));
  }

  canActivate(context: ExecutionContext): true | Promise<true> {
    const levels = rulesOf(context);
    if (levels.length > 0) return this.#checkRules(levels, context);
    return this.byDefault === undefined || this.byDefault.options.afterGuards || enforce(this.byDefault, context);
  }

  async #checkRules(levels: readonly Rule[][], context: ExecutionContext): Promise<true> {
    const request = carrierOf(context);
    // The module and each decorator add a guard. The first to run checks all limits.
    if (request[WAITING] !== undefined) return true;
    const waiting: NestLimit[] = (request[WAITING] = []);
    for (const limit of this.#limitsOf(levels, this.#named ?? namedLimitsOf(applicationOf(context)), context)) {
      if (limit.options.afterGuards && context.getType() === "http") waiting.push(limit);
      else await enforce(limit, context);
    }
    return true;
  }

  /** Returns the limits of the first level. They replace those of the further levels, unless all are dry runs or for other methods. */
  #limitsOf([rules, ...further]: readonly Rule[][], named: NamedLimits, context: ExecutionContext): NestLimit[] {
    if (rules === undefined) return this.byDefault === undefined ? [] : [this.byDefault];
    const limits = rules.map((rule) => rule(this.byDefault?.options ?? {}, named));
    const applies = (limit: NestLimit) => context.getType() !== "http" || limit.appliesTo(context.switchToHttp().getRequest());
    const replaces = limits.length === 0 || limits.some((limit) => !limit.options.dryRun && applies(limit));
    return replaces ? limits : [...this.#limitsOf(further, named, context), ...limits];
  }

  async intercept(...[context, next]: Parameters<NestInterceptor["intercept"]>) {
    const byDefault = this.byDefault?.options.afterGuards ? [this.byDefault] : [];
    for (const limit of carrierOf(context)[WAITING]?.splice(0) ?? byDefault) await enforce(limit, context);
    return next.handle();
  }
}

/** Returns the rules of the route and those of its controller, as far as they have decorators. */
function rulesOf(context: ExecutionContext): Rule[][] {
  return [context.getHandler(), context.getClass()].map((target) => reflector.get(RULES, target)).filter(Boolean);
}

/** Returns the application of Express, or the server that all scopes of Fastify have. */
function applicationOf(context: ExecutionContext): object {
  const request = context.getType() === "http" ? context.switchToHttp().getRequest() : {};
  return typeof request.app === "function" ? request.app : (request.server?.server ?? context.getClass());
}

function carrierOf(context: ExecutionContext): { [WAITING]?: NestLimit[] } {
  return context.getType() === "http" ? context.switchToHttp().getRequest() : {};
}

/** Creates a decorator that adds rules to a route or a controller. */
function adding(rules: (place: string) => Rule[], ...others: MethodDecorator[]): ClassDecorator & MethodDecorator {
  return (target: object, method?: string | symbol, descriptor?: PropertyDescriptor) => {
    const place = method === undefined ? (target as Function).name : `${target.constructor.name}.${String(method)}`;
    // Decorators run from the bottom to the top.
    const below: Rule[] = Reflect.getOwnMetadata(RULES, descriptor?.value ?? target) ?? [];
    const all = [...rules(below.length === 0 ? place : `${place}-${below.length + 1}`), ...below];
    for (const decorate of [SetMetadata(RULES, all), ...others]) decorate(target, method as string, descriptor as object);
  };
}

/**
 * A decorator that gives a route or a controller its own limit, replacing that of `RateLimitModule`. It inherits
 * `enabled` and the store options from the module. With that store, it gets a default name such as `Shop.logIn`, which
 * clients see.
 *
 * @typeParam R - The framework's request, or its context in Koa and Hono.
 * @typeParam C - The second argument of callbacks, such as Express's response.
 * @param given - The limit, such as `"100/minute"` or a limiter, followed by options. Alternatively, one options
 *   object that includes `limit`.
 * @throws If the limit or an option is invalid.
 */
export function RateLimit<R = any, C = any>(...given: Arguments<R, C, NestOptions<R, C>>): ClassDecorator & MethodDecorator {
  // These two calls throw at startup if an option or the store is invalid.
  const { afterGuards, store } = attach<Routed, unknown, Options>(nest, given, { enabled: false, store: undefined }).options;
  if (store !== undefined) attach(nest, given);
  const limits = new Limits();
  const ruleAt = (place: string): Rule => {
    const made = new WeakMap<NamedLimits, NestLimit>();
    return (defaults, named) => {
      if (!made.has(named)) {
        const inheritance = inherited(defaults, place);
        const limit: NestLimit = attach(nest, given, inheritance, named);
        const { name } = limit.options;
        if (name !== undefined && name === inheritance.name && !named.claim(name)) {
          const effect = "so equal limits share their counters in the store";
          limit.warn("shared_counters", `two controllers have the default name "${name}", ${effect}. Give each @RateLimit a name`);
        }
        made.set(named, limit);
      }
      return made.get(named) as NestLimit;
    };
  };
  return adding((place) => [ruleAt(place)], UseGuards(limits), ...(afterGuards ? [UseInterceptors(limits)] : []));
}

/**
 * A decorator that exempts a route or a controller from the limit of `RateLimitModule`, and a route from its
 * controller's `@RateLimit`.
 */
export function SkipRateLimit(): ClassDecorator & MethodDecorator {
  return adding(() => []);
}

/** Sends the same denial response as the other frameworks. Without it, Nest would use its own exception format. */
class RateLimitFilter implements ExceptionFilter<RateLimitException> {
  constructor(readonly config: ApplicationConfig) {}

  catch(exception: RateLimitException, host: ArgumentsHost): void {
    // Nest prefers the filter of an imported module to the application's own.
    const own = this.config.getGlobalFilters().filter(({ constructor }) =>
      constructor !== RateLimitFilter && reflector.get(FILTER_CATCH_EXCEPTIONS, constructor)?.includes(RateLimitException),
    ).at(-1);
    if (own !== undefined) return own.catch(exception, host);
    const { refusal } = exception;
    const response = host.switchToHttp().getResponse();
    if (response.raw === undefined) {
      sendDenial(response, refusal);
    } else {
      // Sent as bytes, because Fastify adds a charset to a string's content type.
      response.code(refusal.status).header("content-type", refusal.contentType).send(Buffer.from(refusal.body));
    }
  }
}

/**
 * A Nest module that rate-limits all HTTP requests of an application.
 *
 * ```js
 * Module({ imports: [RateLimitModule.forRoot("100/minute")] })(AppModule);
 * ```
 */
export class RateLimitModule {
  /**
   * Configures the application-wide limit. `@RateLimit` replaces it for a route or a controller, and `@SkipRateLimit`
   * turns it off.
   *
   * @typeParam R - The framework's request, or its context in Koa and Hono.
   * @typeParam C - The second argument of callbacks, such as Express's response.
   * @param given - The limit, such as `"100/minute"` or a limiter, followed by options. Alternatively, one options
   *   object that includes `limit`.
   * @throws If the limit or an option is invalid.
   */
  static forRoot<R = any, C = any>(...given: Arguments<R, C, NestOptions<R, C>>): DynamicModule {
    const limits = new Limits(given);
    const limit = limits.byDefault as NestLimit;
    const providers = providersOf({ useFactory: () => limits }, limit.options.afterGuards === true);
    return measurable({ module: RateLimitModule, providers }, [limit]);
  }

  /**
   * Configures the application-wide limit from other providers, such as a `ConfigService`.
   *
   * @typeParam R - The framework's request, or its context in Koa and Hono.
   * @typeParam C - The second argument of callbacks, such as Express's response.
   * @param options - `useFactory`, which returns the options including `limit`, and its `imports` and `inject`.
   */
  static forRootAsync<R = any, C = any>(options: AsyncOptions<R, C>): DynamicModule {
    checkOptions(options, "imports", "inject", "useFactory");
    const { imports = [], inject = [], useFactory } = options;
    if (typeof useFactory !== "function") wrongType("useFactory", useFactory, "a function");
    const latest: NestLimit[] = [];
    const make = async (...injected: unknown[]) => {
      const limits = new Limits([await useFactory(...injected)]);
      latest[0] = limits.byDefault as NestLimit;
      return limits;
    };
    return measurable({ module: RateLimitModule, imports, providers: providersOf({ useFactory: make, inject }, true) }, latest);
  }
}

let modules = 0;

/** An interceptor adds latency to every request, so it is registered only if it may be needed. */
function providersOf(factory: Omit<FactoryProvider<Limits>, "provide">, intercepts: boolean): Provider[] {
  // Nest 10 deduplicates modules that look equal, so each gets a unique token.
  const provide = `ratelimit-rs.limits.${(modules += 1)}`;
  return [
    { provide, ...factory },
    { provide: APP_GUARD, useExisting: provide },
    ...(intercepts ? [{ provide: APP_INTERCEPTOR, useExisting: provide }] : []),
    { provide: APP_FILTER, useFactory: (config) => new RateLimitFilter(config), inject: [ApplicationConfig] },
  ];
}

// Applied by hand, because this file is compiled without decorator support.
Catch(RateLimitException)(RateLimitFilter);
Module({})(RateLimitModule);
