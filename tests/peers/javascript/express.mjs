// express-rate-limit, and its translation by the guide.
import { createRequire } from "node:module";
import express from "express";
import { MemoryStore, rateLimit as theirRateLimit } from "express-rate-limit";
import { Limiter } from "ratelimit-rs";
import { ownDenialIsFree } from "./accepted.mjs";
import { COUNTS, handle, KEYS, logIn, ROUTES, readCache, SKIPS, WINDOWS_MS, withFallback } from "./requests.mjs";
import { sendTo } from "./server.mjs";

const rateLimit = createRequire(import.meta.url)("ratelimit-rs/express");

const SUCCESS_TESTS = {
  sync: (_, response) => response.statusCode < 500,
  async: async (_, response) => response.statusCode < 500,
  flag: (_, response) => response.locals.succeeded,
};

export function generate(random) {
  const limit = () => ({
    count: random.maybe(0.9, 0, 1, 2, 2, 3, 3, 8, 8),
    countBy: random.maybe(0.2, ...Object.keys(COUNTS)),
    window: random.maybe(0.7, "minute", "hour"),
    sliding: random.maybe(0.5),
    key: random.maybe(0.5, ...Object.keys(KEYS)),
    skip: random.maybe(0.2, ...Object.keys(SKIPS)),
    refunds: random.maybe(0.25, "skipSuccessfulRequests", "skipFailedRequests"),
    successTest: random.maybe(0.4, ...Object.keys(SUCCESS_TESTS)),
    handler: random.maybe(0.3, "respond", "passError", "reject", "soft"),
    awaited: random.maybe(0.2),
  });
  const level = () => ({
    limit: random.maybe(0.5, limit()),
    usesShared: random.maybe(0.15),
    login: random.maybe(0.25, "before", "after"),
    cache: random.maybe(0.2, "before", "after"),
  });
  const route = () => ({ ...level(), inRouter: random.maybe(0.4), all: random.maybe(0.3), resets: random.maybe(0.15) });
  const app = { site: level(), router: level(), a: route(), b: route(), c: route() };
  return { ...app, errorHandler: random.maybe(0.3), optionalLogin: random.maybe(0.4) };
}

export const ACCEPTED = [ownDenialIsFree];

export function limitsOn(description, route) {
  return ["site", "router", route].flatMap((level) => description[level]?.limit ?? []);
}

/** The options that the application had before its migration. */
function oldOptions(limit, trace) {
  const error = Object.assign(new Error("slow down"), { status: 429 });
  const handlers = {
    respond(_request, response) {
      trace.push("denial");
      response.sendStatus(429);
    },
    passError: (_request, _response, next) => next(error),
    reject: () => Promise.reject(error),
    soft(_request, _response, next) {
      trace.push("soft");
      next();
    },
  };
  return {
    limit: limit.countBy ? COUNTS[limit.countBy](limit.count ?? 5) : limit.count,
    windowMs: WINDOWS_MS[limit.window],
    keyGenerator: KEYS[limit.key],
    skip: SKIPS[limit.skip],
    handler: handlers[limit.handler],
    validate: false,
    ...(limit.refunds && { [limit.refunds]: true, requestWasSuccessful: SUCCESS_TESTS[limit.successTest] }),
  };
}

/** Returns whether the old options refund a response with status 429. */
function refundsDenials({ refunds, successTest }) {
  const isSuccess = successTest === "sync" || successTest === "async";
  return refunds === (isSuccess ? "skipSuccessfulRequests" : "skipFailedRequests");
}

function translated(old, { count = 5, window = "minute", ...limit }) {
  const options = { ...old, countPreflight: true };
  if (!refundsDenials(limit)) options.rollBack = false;
  if (old.requestWasSuccessful === SUCCESS_TESTS.flag) {
    options.requestWasSuccessful = (request, response) => Boolean(old.requestWasSuccessful(request, response));
  }
  if (limit.countBy === "byMethod") {
    const limiter = new Limiter(`sliding ${count}/${window}`);
    const view = (request) => limiter.withLimits(`sliding ${old.limit(request)}/${window}`);
    return { ...options, windowMs: undefined, limit: view };
  }
  return limit.sliding ? { ...options, windowMs: undefined, limit: `sliding ${count}/${window}` } : options;
}

/** Calls a limiter from the application's own middleware. */
function awaiting(middleware) {
  return async (request, response, next) => {
    await middleware(request, response, (error) => {
      if (error) throw error;
    });
    if (!response.headersSent) next();
  };
}

export function start(description, isOurs, trace) {
  const stores = [];

  function middlewareOf(limit) {
    const old = oldOptions(limit, trace);
    if (isOurs) return rateLimit(translated(old, limit));
    const store = new MemoryStore();
    stores.push(store);
    return theirRateLimit({ ...old, store });
  }

  const shared = middlewareOf({ count: 4 });
  const authenticate = (request, response, next) =>
    logIn(request, trace, description) ? next() : response.sendStatus(401);

  function serveCached(request, response, next) {
    const status = readCache(request, trace);
    return status ? response.status(status).end() : next();
  }

  function chainOf({ limit, usesShared, login, cache, resets } = {}) {
    const own = limit && middlewareOf(limit);
    const chain = [];
    if (login === "before") chain.push(authenticate);
    if (cache === "before") chain.push(serveCached);
    if (usesShared) chain.push(shared);
    if (own) chain.push(limit.awaited ? awaiting(own) : own);
    if (login === "after") chain.push(authenticate);
    if (cache === "after") chain.push(serveCached);
    if (own && resets) {
      const key = KEYS[limit.key] ?? ((request) => request.ip);
      chain.push(async (request, _response, next) => {
        if (request.headers.outcome === "200")
          await own.resetKey(await (isOurs ? withFallback(key, "") : key)(request));
        next();
      });
    }
    return chain;
  }

  function handler(request, response) {
    const status = handle(request, trace);
    if (status === 200) response.locals.succeeded = true;
    response.status(status).end();
  }

  const app = express().set("trust proxy", 1).set("env", "test");
  const router = express.Router();
  for (const middleware of chainOf(description.site)) app.use(middleware);
  for (const middleware of chainOf(description.router)) router.use(middleware);
  for (const name of ROUTES) {
    const route = description[name] ?? {};
    const parent = route.inRouter ? router : app;
    const chain = chainOf(route);
    for (const method of route.all ? ["all"] : ["get", "post"]) parent[method](`/${name}`, ...chain, handler);
  }
  app.use(router);
  if (description.errorHandler) {
    app.use((error, _request, response, _next) => {
      trace.push("error handler");
      response.sendStatus(error.status ?? 500);
    });
  }
  return {
    send: (message) => sendTo(app, message),
    close() {
      for (const store of stores) store.shutdown();
    },
  };
}
