// The generated requests, and the functions with which every application reads them.
import { setImmediate } from "node:timers/promises";

export const ROUTES = ["a", "b", "c"];
export const WINDOWS_MS = { minute: 60_000, hour: 3_600_000 };
/** A client that sends only valid requests. */
export const VALID_CLIENT = { user: "cy", address: "192.0.2.3" };

/** Repeats a few kinds of request in random order, so that limits are reached. The user database may fail for a while. */
export function generateRequests(random) {
  const kinds = Array.from({ length: 7 }, () => ({
    route: random.pick(...ROUTES, ...ROUTES, ...ROUTES, "missing"),
    method: random.maybe(0.4, "POST", "POST", "HEAD", "OPTIONS", "preflight", "forged preflight"),
    user: random.maybe(0.3, "bob"),
    address: random.maybe(0.3, "192.0.2.2"),
    wrongPassword: random.maybe(0.2),
    noToken: random.maybe(0.3),
    vip: random.maybe(0.2),
    outcome: random.maybe(0.25, "400", "throw"),
    cached: random.maybe(0.15, "200", "304"),
  }));
  const regular = { ...VALID_CLIENT, route: random.pick(...ROUTES) };
  kinds.push(regular, { ...regular, cached: random.maybe(0.7, "200", "304") });
  const outageStart = random.maybe(0.5, 0, 6, 12) ?? Infinity;
  return Array.from({ length: 36 }, (_, index) => ({
    ...random.pick(...kinds),
    outage: index >= outageStart && index < outageStart + 12 ? true : undefined,
    pause: random.maybe(0.06, "short", "short", "long"),
  }));
}

export function withDefaults(request) {
  return { route: "a", method: "GET", user: "ada", address: "192.0.2.1", ...request };
}

export function messageOf({ route, method, user, address, ...request }) {
  const url = `/${route}`;
  const headers = { "x-forwarded-for": address, user, outcome: request.outcome ?? "200" };
  if (!request.wrongPassword) headers.password = "right";
  if (!request.noToken) headers.token = user;
  if (request.vip) headers.vip = "yes";
  if (request.outage) headers.outage = "yes";
  if (request.cached) headers.cached = request.cached;
  if (!method.endsWith("preflight")) return { method, url, headers };
  headers.origin = "http://shop.test";
  headers["access-control-request-method"] = "POST";
  if (method === "forged preflight") headers.cookie = "session=1";
  return { method: "OPTIONS", url, headers };
}

export const KEYS = {
  header: (request) => request.headers.user,
  async: (request) => setImmediate(request.headers.user),
  optional: (request) => request.headers.token,
  user: (request) => request.user,
  userOrIp: (request) => request.user ?? request.ip,
};

export const SKIPS = {
  sync: (request) => "vip" in request.headers,
  async: (request) => setImmediate(request.headers.user === "bob"),
};

/** Functions that choose the number of requests, from a base number. */
export const COUNTS = {
  constant: (count) => async () => count,
  byMethod: (count) => (request) => (request.method === "GET" ? count + 1 : count),
};

/** The guide's form of a key function that may return nothing. */
export function withFallback(key, fallback = "none") {
  if (key !== KEYS.optional && key !== KEYS.user) return key;
  return (request) => key(request) ?? fallback;
}

/** Sets `request.user` if the password is right. Returns whether the request may go on, if only as a guest. */
export function logIn(request, trace, { optionalLogin = false }) {
  trace.push("login");
  if (request.headers.outage) throw new Error("the user database is down");
  if (request.headers.password !== "right") return optionalLogin;
  request.user = request.headers.user;
  return true;
}

/** Returns the status of a cache hit, or `undefined` for a miss. */
export function readCache(request, trace) {
  if (request.headers.cached === undefined) return undefined;
  trace.push("cache");
  return Number(request.headers.cached);
}

/** The work of every route. Returns the status, or throws. */
export function handle(request, trace) {
  trace.push("handler");
  if (request.headers.outcome === "throw") throw new Error("the handler failed");
  return Number(request.headers.outcome);
}

export function withoutUndefined(options) {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
}
