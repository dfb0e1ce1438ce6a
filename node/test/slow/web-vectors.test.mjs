// Every vector of limits over HTTP, through every middleware, over sockets.
import Fastify from "fastify";
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { Agent } from "node:http";
import { join } from "node:path";
import { test } from "node:test";
import { onWarning } from "ratelimit-rs";
import { frameworks, seen, start } from "../support/servers.mjs";

const folder = join(import.meta.dirname, "../../../tests/vectors");
const files = readdirSync(folder).filter((file) => /^http-\d+/.test(file));
const cases = files.flatMap((file) => JSON.parse(readFileSync(join(folder, file), "utf8")).cases);

const bytes = ({ text, hex }) => (text === undefined ? Buffer.from(hex, "hex") : Buffer.from(text));
/** Says whether HTTP can carry a value: else the server refuses the request before a middleware sees it. */
const isValue = (given) => !/[^\t\x20-\x7e\x80-\xff]/.test(bytes(given).toString("latin1"));
const lines = (name, given) => given.map((line) => [name, bytes(line).toString("latin1")]);

const policyOf = ({ algorithm, limit, window_ms: windowMs, capacity, refill, refill_period_ms: refillPeriodMs }) =>
  algorithm === "token_bucket" ? { algorithm, capacity, refill, refillPeriodMs } : { algorithm, limit, windowMs };

const ANY = [{ algorithm: "fixed_window", limit: 9, windowMs: 1000 }];
const ALLOWED = {
  kind: "allowed", allowed: true, policy: 0, limit: 9, remaining: 8, cost: 1, resetAfterMs: 1, retryAfterMs: 0, atMs: 0,
};

/** A limiter that decides as it is told, and notes what it is asked. */
class Told {
  keys = [];
  refunded = 0;

  constructor(decision = ALLOWED, policies = ANY) {
    Object.assign(this, { decision, policies });
  }

  check(key) {
    this.keys.push(key);
    return this.decision;
  }

  refund() {
    return (this.refunded += 1);
  }
}

const decisionOf = (given) => given && ({
  kind: given.kind, allowed: given.kind === "allowed", policy: given.policy, limit: given.limit,
  remaining: given.remaining, cost: given.cost, resetAfterMs: given.reset_after_ms, retryAfterMs: given.retry_after_ms,
  atMs: given.at_ms, degraded: given.degraded, blocked: given.blocked,
});

/** A vector has the numbers that the headers show, so the roll back of an outer limit must add nothing to them. */
const asShown = (decision, { refusal }) => (decision?.allowed && refusal ? { ...decision, cost: 0 } : decision);

/** Makes of a vector a route, a request and what has to come; `undefined` if HTTP has no such request. */
function planOf(api, given) {
  const { byHeader, byIp } = api;
  const { expect } = given;
  const limiter = new Told();
  const key = () => (typeof limiter.keys[0] === "string" ? Buffer.from(limiter.keys[0]) : limiter.keys[0]);
  switch (given.type) {
    case "address":
    case "client": {
      if (api.hasNoAddress || given.ipv6_prefix < 32) return undefined;
      const options = given.options ?? { ipv6_prefix: given.ipv6_prefix };
      const { trusted_proxies: trustedProxies, forwarding_field: forwardingField, ipv6_prefix: ipv6Prefix } = options;
      const peer = given.type === "address" ? given.text : given.peer;
      const forwarded = given.lines ?? [];
      if (!forwarded.every(isValue)) return undefined;
      return {
        limits: () => [[limiter, { key: byIp({ trustedProxies, forwardingField, ipv6Prefix }) }]],
        peer: peer ? bytes(peer).toString() : undefined,
        request: { headers: lines(forwardingField ?? "X-Forwarded-For", forwarded) },
        check(_, warnings) {
          assert.equal(String(key()), expect.key ?? "unknown");
          assert.equal(warnings.includes("untrusted_forwarding_field"), expect.untrusted_field ?? false);
        },
      };
    }
    case "header": {
      if (!given.lines.every(isValue)) return undefined;
      const values = lines("", given.lines).map(([, line]) => line.replace(/^[ \t]+|[ \t]+$/g, "")).filter(Boolean);
      const joined = api.joinsLines && values.length > 1 ? Buffer.from(values.join(", "), "latin1") : undefined;
      return {
        limits: () => [[limiter, { key: byHeader("X-Key") }]],
        request: { headers: lines("x-key", given.lines) },
        check: () => assert.deepEqual(key() ?? null, joined ?? (expect.key && bytes(expect.key))),
      };
    }
    case "parts":
      return {
        limits: () => [[limiter, { key: given.parts.map((part) => () => part && bytes(part)) }]],
        request: {},
        check: () => assert.deepEqual(limiter.keys[0] ?? null, expect.joined && given.parts.map(bytes)),
      };
    case "missing_key":
      if (!given.accept.every(isValue)) return undefined;
      return {
        limits: () => [[limiter, { key: byHeader("x-key"), onMissingKey: "deny" }]],
        request: { headers: lines("accept", given.accept) },
        check: (response) => assert.deepEqual(told(response), { fields: [], refusal: expect.refusal }),
      };
    case "answer":
      if (!given.accept.every(isValue)) return undefined;
      return {
        limits: () => given.limits.map(({ policies, names, fields, saturated_status: saturatedStatus, decision }) =>
          [new Told(asShown(decisionOf(decision), expect), policies.map(policyOf)),
            { names, fields, saturatedStatus, key: () => "ada", skip: () => decision === null }]),
        request: { headers: lines("accept", given.accept) },
        check(response, warnings) {
          const { fields, refusal, warning } = expect;
          assert.deepEqual(told(response), { fields: fields.toSorted(), refusal });
          // A request that no limit is asked about finds out nothing of their names.
          const isAsked = given.limits.every(({ decision }) => decision !== null);
          if (isAsked) assert.equal(warnings.includes("duplicate_policy_name"), warning !== null);
        },
      };
    case "refund": {
      const { outcome } = given;
      // Not every server can send other statuses.
      if (expect.error === undefined && Number.isInteger(outcome) && (outcome < 200 || outcome > 599)) return undefined;
      const limit = [limiter, { refundIf: given.refund_if, key: () => "ada" }];
      const refusing = [new Told({ ...ALLOWED, kind: "denied", allowed: false }), { key: () => "ada" }];
      return {
        limits: () => (outcome === "refused_within" ? [limit, refusing] : [limit]),
        answer: () => ({ status: outcome }),
        isCutShort: outcome === "none",
        request: {},
        check: () => assert.equal(limiter.refunded, expect.refund ? 1 : 0),
      };
    }
  }
  throw new Error(`unknown type ${given.type}`);
}

const KINDS = ["address", "answer", "client", "header", "missing_key", "parts", "refund"];

/** Returns what a response says of limits, in the form of the vectors. */
function told({ status, headers, body }) {
  const fields = Object.entries(headers).filter(([name]) => /^(x-)?ratelimit|^retry-after$/.test(name));
  const refusal = status === 200 ? null : { status, content_type: headers["content-type"], body };
  return { fields: fields.toSorted(), refusal };
}

/** Attaches a limit to nothing. */
function attach(name, { rateLimit }, [limit, options]) {
  if (name !== "Fastify") return rateLimit(limit, options);
  rateLimit(Fastify(), { limit, ...options }, (error) => {
    if (error) throw error;
  });
}

for (const name of Object.keys(frameworks)) {
  test(`${name} answers every request of the vectors as the model does`, async (context) => {
    const warnings = [];
    onWarning(({ code }) => warnings.push(code));
    const plans = [];
    const counts = {};
    const app = await start(context, name, (api) => cases.flatMap((given, index) => {
      const plan = planOf({ ...api, hasNoAddress: name === "fetch", joinsLines: name === "fetch" }, given);
      if (plan === undefined) return [];
      counts[given.type] = (counts[given.type] ?? 0) + 1;
      if (given.expect.error !== undefined) {
        const { name: code, field } = given.expect.error;
        const make = () => plan.limits().forEach((limit) => attach(name, api, limit));
        assert.throws(make, (error) => error.code === code && error.field === field, given.name);
        return [];
      }
      const path = `/${index}`;
      plans.push({ ...plan, path, given });
      return [{ path, limits: plan.limits(), answer: plan.answer }];
    }));
    const agent = new Agent({ keepAlive: true });
    context.after(() => (seen.peer = "127.0.0.1"));
    for (const { path, peer, request, check, given, isCutShort } of plans) {
      seen.peer = peer;
      if (isCutShort) continue;
      warnings.length = 0;
      const response = await app.ask(path, { ...request, agent });
      try {
        check(response, warnings);
      } catch (cause) {
        throw new Error(`${JSON.stringify(given)}: ${JSON.stringify(response)}`, { cause });
      }
    }
    agent.destroy();
    context.diagnostic(JSON.stringify(counts));
    const kinds = name === "fetch" ? KINDS.filter((kind) => !["address", "client"].includes(kind)) : KINDS;
    assert.deepEqual(Object.keys(counts).toSorted(), kinds);
    const all = cases.filter(({ type }) => kinds.includes(type)).length;
    assert.ok(plans.length > 0.85 * all, `${plans.length} of ${all} ran`);
  });
}
