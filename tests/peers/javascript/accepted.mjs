// The accepted differences, each with its reason. docs/guides/migrating.md and migrating-javascript.md tell users about
// all of them. Where the guide has an option that keeps the old behavior, the translation uses that instead.
//
// The peers run unchanged. A difference excuses one response, in one direction, and only after the traffic that causes
// it. All counters then expire, and the comparison goes on.
//
// Each function gets the limits on the request's path, the exchange `{ request, theirs, ours }` that differs, and the
// earlier exchanges since the counters last expired.
import { WINDOWS_MS } from "./requests.mjs";

const isDenial = (outcome) => /^429|soft/.test(outcome);
const onSameRoute = ({ request }, earlier) => earlier.filter((other) => other.request.route === request.route);
const hasVaryingCount = (limits) => limits.some((limit) => limit.countBy === "byMethod");

/** Returns whether some of the exchanges have this method, and some have another. */
function mixes(method, exchanges) {
  return new Set(exchanges.map(({ request }) => request.method === method)).size === 2;
}

/**
 * Express and Fastify, either way: a window is sliding or aligned to the clock, and theirs starts at a key's first
 * request. No algorithm here does that. All three agree if time moves by a whole minute, or to a much later full hour.
 */
export function afterPause(nowMs, length) {
  const { minute, hour } = WINDOWS_MS;
  return length === "short" ? nowMs + minute : (Math.ceil(nowMs / hour) + 2) * hour;
}

/** Express, looser: a request costs nothing in the limit that denies it. That shows when the client's number rises. */
export function ownDenialIsFree(limits, { request, theirs }, earlier) {
  const hasRisen = hasVaryingCount(limits) && request.method === "GET";
  return (
    hasRisen && isDenial(theirs) && earlier.some((other) => other.request.method !== "GET" && isDenial(other.theirs))
  );
}

/** Fastify, looser: each number that a `max` function returns has its own counter, as part of the storage key. */
export function counterPerMax(limits, exchange, earlier) {
  return hasVaryingCount(limits) && isDenial(exchange.theirs) && mixes("GET", [...earlier, exchange]);
}

/** Fastify, stricter: HEAD shares the limit of its GET route. The peer gives the same handler a second counter. */
export function headSharesGet(limits, exchange, earlier) {
  const exchanges = [...onSameRoute(exchange, earlier), exchange];
  return limits.some((limit) => limit.isOfRoute) && isDenial(exchange.ours) && mixes("HEAD", exchanges);
}

/**
 * Nest, stricter: the end of a lockout does not clear the counters, so it cannot shorten a window, and all policies have
 * one lockout. In the peer, a short block raises the rate of a client that exceeds it.
 */
export function lockoutKeepsCounters([own], exchange, earlier) {
  const mayEndEarly = own.hourly < Infinity || own.blockMs < WINDOWS_MS[own.window];
  const wasBlocked = onSameRoute(exchange, earlier).some(
    (other) => isDenial(other.theirs) && other.atMs < exchange.atMs,
  );
  return mayEndEarly && wasBlocked && isDenial(exchange.ours);
}

/** Nest, looser: `afterGuards` checks in an interceptor, so it misses what an earlier one serves from a cache. */
export function cacheHitsAreFree([own], exchange, earlier) {
  const hasHit = [...onSameRoute(exchange, earlier), exchange].some(({ ours }) => ours.includes("cache"));
  return own.afterGuards && hasHit && isDenial(exchange.theirs);
}

/**
 * Nest, stricter: wrong passwords that never reach a limit with `afterGuards` can lock their client out. The peer lets
 * it guess forever. Only what the peer has rejected can fill the replaced limit, so an outage or a cache hit is no excuse.
 */
export function guessesLockOut([own, ...replaced], exchange, earlier) {
  const guesses = onSameRoute(exchange, earlier).filter(({ theirs }) => theirs.startsWith("403"));
  const isFull = ({ key, count }) =>
    guesses.filter(({ request }) => mayShareKey(key, request, exchange.request)).length >= Math.min(count, own.hourly);
  return own.afterGuards && isDenial(exchange.ours) && replaced.some(isFull);
}

function mayShareKey(key, one, other) {
  // Before the login, no request has a user.
  if (key === "user" || (key === "optional" && one.noToken && other.noToken)) return true;
  return one.user === other.user || one.address === other.address;
}
