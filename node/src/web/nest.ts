// Nest on Express or on Fastify.
import {
  type ArgumentsHost, type CanActivate, Catch, type DynamicModule, type ExceptionFilter, type ExecutionContext,
  type FactoryProvider, HttpException, Module, type ModuleMetadata, type NestInterceptor, type Provider, SetMetadata,
  UseGuards, UseInterceptors,
} from "@nestjs/common";
import { FILTER_CATCH_EXCEPTIONS } from "@nestjs/common/constants.js";
import { APP_FILTER, APP_GUARD, APP_INTERCEPTOR, ApplicationConfig, Reflector } from "@nestjs/core";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Decision } from "../decision.js";
import type { Refusal } from "../http.js";
import { checkOptions, mistake, wrongType } from "../internal.js";
import { type Arguments, type AttachedLimit, attach } from "./attach.js";
import { chargesOf } from "./charges.js";
import { node, routeName, sendRefusal, setFields, settleLater, trustsAll } from "./node.js";
import { type Defaults, type Limit, type LimitOptions, checkTypes, inherited } from "./options.js";
import type { MaybePromise, Platform } from "./platform.js";
import { noResponse } from "./warnings.js";

export * from "./exports.js";

export interface NestOptions<R, C> extends LimitOptions<R, C> {
  /** Returns the exception that is thrown for a refused request. */
  readonly onDenied?: ((context: ExecutionContext, decision: Decision) => MaybePromise<Error>) | undefined;
  /** Whether each route has counts of its own. */
  readonly perRoute?: boolean | undefined;
  /**
   * Asks the limit after all guards, so that the key can come from a login. Requests that a guard refuses are then not
   * counted. For `RateLimitModule` and `@RateLimit`.
   */
  readonly afterGuards?: boolean | undefined;
}

/** How `forRootAsync` gets its limit from other providers. */
export interface AsyncOptions<R, C> extends Pick<ModuleMetadata, "imports">, Pick<FactoryProvider, "inject"> {
  useFactory(...injected: any[]): MaybePromise<NestOptions<R, C> & { readonly limit: Limit<R, C> }>;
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
  lines: (request, name) => node.lines(raw(request), name),
  address: (request) => request.ip ?? node.peer(raw(request)),
  peer: (request) => node.peer(raw(request)),
  identity: (request) => raw(request),
  isWorker: node.isWorker,
  trustsAll,
  route: ({ route, routeOptions }) =>
    route ? routeName(Object.keys(route.methods), route.path) : routeName(routeOptions?.method, routeOptions?.url),
  runLater: "write afterGuards: true in RateLimitModule or @RateLimit",
  translate({ afterGuards, ...common }: Options) {
    checkTypes({ afterGuards }, "boolean", "afterGuards");
    return [common, { afterGuards }];
  },
};

/** Is thrown for a refused request. */
export class RateLimitException extends HttpException {
  constructor(
    /** The response: status, content type and body. */
    readonly refusal: Refusal,
    /** The decision; `null` if the request has no key. */
    readonly decision: Decision | null,
  ) {
    const isJson = refusal.contentType.endsWith("json");
    super(isJson ? (JSON.parse(refusal.body) as object) : refusal.body, refusal.status);
  }
}

/**
 * Returns a guard that limits requests: for the application, a controller or a route. By default the key is
 * `request.ip`, which follows the proxy setting of Express or Fastify. Only HTTP requests are limited.
 *
 * ```js
 * app.useGlobalGuards(rateLimit("100/minute"));
 * ```
 */
export function rateLimit<R = any, C = any>(...given: Arguments<R, C, NestOptions<R, C>>): CanActivate {
  const limit: NestLimit = attach(nest, given);
  if (limit.options.afterGuards) mistake("afterGuards", "a guard cannot run after the guards. Write @RateLimit(…)");
  return limit.mark<CanActivate>({ canActivate: (context) => enforce(limit, context) });
}

/** Throws if the limit refuses the request. */
async function enforce(limit: NestLimit, context: ExecutionContext): Promise<true> {
  if (context.getType() !== "http") {
    limit.warn("not_attached", `calls of the type ${context.getType()} are not limited. Use a Limiter in their handlers`);
    return true;
  }
  const http = context.switchToHttp();
  const [request, response] = [http.getRequest<Routed>(), http.getResponse<Either<ServerResponse>>()];
  const denial = await limit.ask(request, response);
  const charges = chargesOf(raw<IncomingMessage>(request));
  setFields(charges, raw(response));
  if (denial === null) {
    settleLater(charges, raw(response));
    return true;
  }
  const { refusal, decision, onDenied } = denial;
  if (onDenied !== undefined && decision !== null) {
    const exception = await onDenied(context, decision);
    if (typeof exception === "object" && exception !== null) throw exception;
    noResponse(limit.warn, '() => new HttpException("slow down", 429)');
  }
  throw new RateLimitException(refusal, decision);
}

/** The limit of a decorator. It is made when the defaults of the module are known. */
type Rule = (defaults: Defaults) => NestLimit;

/** The metadata with the rules of a route or a controller. */
const RULES = "ratelimit-rs.rules";
/** Where a request has the limits of decorators that wait for the guards. Its other such limits have been asked. */
const WAITING = Symbol.for("ratelimit-rs.waiting");
const NO_DEFAULTS: Defaults = {};
const reflector = new Reflector();

/** Asks the limits of a route's decorators, else of its controller's, else the default. */
class Limits implements CanActivate, NestInterceptor {
  constructor(readonly byDefault?: NestLimit) {}

  canActivate(context: ExecutionContext): true | Promise<true> {
    const rules = rulesOf(context);
    if (rules !== undefined) return this.#askRules(rules, context);
    return this.byDefault === undefined || this.byDefault.options.afterGuards || enforce(this.byDefault, context);
  }

  async #askRules(rules: readonly Rule[], context: ExecutionContext): Promise<true> {
    const request = carrierOf(context);
    // The module and each decorator add a guard. The first one asks all limits.
    if (request[WAITING] !== undefined) return true;
    const waiting: NestLimit[] = (request[WAITING] = []);
    for (const rule of rules) {
      const limit = rule(this.byDefault?.options ?? NO_DEFAULTS);
      if (limit.options.afterGuards && context.getType() === "http") waiting.push(limit);
      else await enforce(limit, context);
    }
    return true;
  }

  async intercept(...[context, next]: Parameters<NestInterceptor["intercept"]>) {
    const byDefault = this.byDefault?.options.afterGuards ? [this.byDefault] : [];
    for (const limit of carrierOf(context)[WAITING]?.splice(0) ?? byDefault) await enforce(limit, context);
    return next.handle();
  }
}

function rulesOf(context: ExecutionContext): readonly Rule[] | undefined {
  return reflector.get(RULES, context.getHandler()) ?? reflector.get(RULES, context.getClass());
}

function carrierOf(context: ExecutionContext): { [WAITING]?: NestLimit[] } {
  return context.getType() === "http" ? context.switchToHttp().getRequest() : {};
}

/** Makes a decorator that adds rules to a route or a controller. */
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
 * Gives a route or a controller a limit that replaces the one of `RateLimitModule`. It has `enabled` and the store from
 * the module.
 */
export function RateLimit<R = any, C = any>(...given: Arguments<R, C, NestOptions<R, C>>): ClassDecorator & MethodDecorator {
  // These two throw at start if an option or the store is wrong.
  const { afterGuards, store } = attach<Routed, unknown, Options>(nest, given, { enabled: false, store: undefined }).options;
  if (store !== undefined) attach(nest, given);
  const limits = new Limits();
  const ruleAt = (place: string): Rule => {
    const made = new WeakMap<Defaults, NestLimit>();
    return (defaults) => {
      if (!made.has(defaults)) made.set(defaults, attach(nest, given, inherited(defaults, place)));
      return made.get(defaults) as NestLimit;
    };
  };
  return adding((place) => [ruleAt(place)], UseGuards(limits), ...(afterGuards ? [UseInterceptors(limits)] : []));
}

/** Exempts a route or a controller from the limit of `RateLimitModule`, and a route from `@RateLimit` of its controller. */
export function SkipRateLimit(): ClassDecorator & MethodDecorator {
  return adding(() => []);
}

/** Answers a refused request as the other frameworks do. Without it Nest writes the exception in its own format. */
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
      sendRefusal(response, refusal);
    } else {
      // As bytes: to text Fastify adds a charset.
      response.code(refusal.status).header("content-type", refusal.contentType).send(Buffer.from(refusal.body));
    }
  }
}

/**
 * Limits all requests of an application.
 *
 * ```js
 * Module({ imports: [RateLimitModule.forRoot("100/minute")] })(AppModule);
 * ```
 */
export class RateLimitModule {
  static forRoot<R = any, C = any>(...given: Arguments<R, C, NestOptions<R, C>>): DynamicModule {
    const limit: NestLimit = attach(nest, given);
    const providers = providersOf({ useFactory: () => new Limits(limit) }, limit.options.afterGuards === true);
    return { module: RateLimitModule, providers };
  }

  /** Does the same as `forRoot` with what `useFactory` returns: the options, and the `limit` among them. */
  static forRootAsync<R = any, C = any>(options: AsyncOptions<R, C>): DynamicModule {
    checkOptions(options, "imports", "inject", "useFactory");
    const { imports = [], inject = [], useFactory } = options;
    if (typeof useFactory !== "function") wrongType("useFactory", useFactory, "a function");
    const make = async (...injected: unknown[]) => new Limits(attach(nest, [await useFactory(...injected)]));
    return { module: RateLimitModule, imports, providers: providersOf({ useFactory: make, inject }, true) };
  }
}

let modules = 0;

/** An interceptor makes each request slower, so there is one only if it can be needed. */
function providersOf(factory: Omit<FactoryProvider<Limits>, "provide">, intercepts: boolean): Provider[] {
  // Nest 10 takes modules that look equal for one.
  const provide = `ratelimit-rs.limits.${(modules += 1)}`;
  return [
    { provide, ...factory },
    { provide: APP_GUARD, useExisting: provide },
    ...(intercepts ? [{ provide: APP_INTERCEPTOR, useExisting: provide }] : []),
    { provide: APP_FILTER, useFactory: (config) => new RateLimitFilter(config), inject: [ApplicationConfig] },
  ];
}

// As decorators do it, which this file is compiled without.
Catch(RateLimitException)(RateLimitFilter);
Module({})(RateLimitModule);
