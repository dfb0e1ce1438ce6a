/** The warning codes of the paced fetch, metrics and middleware. */
import assert from "node:assert/strict";
import { Controller, Get, Module } from "@nestjs/common";
import { APP_FILTER, NestFactory } from "@nestjs/core";
import { FastifyAdapter, type NestFastifyApplication } from "@nestjs/platform-fastify";
import { createNoopMeter, type Meter } from "@opentelemetry/api";
import Fastify from "fastify";
import { Limiter, onWarning, pacedFetch } from "ratelimit-rs";
import { rateLimit as forExpress, ipKeyGenerator } from "ratelimit-rs/express";
import { type FastifyLimit, rateLimit, settle } from "ratelimit-rs/fastify";
import { rateLimit as forFetch } from "ratelimit-rs/fetch";
import { RateLimitModule } from "ratelimit-rs/nest";
import { observe } from "ratelimit-rs/opentelemetry";

const codes: string[] = [];
onWarning(({ code }) => void codes.push(code));

function expectWarning(code: string): void {
  assert.ok(codes.includes(code), `${code} is not in [${codes}]`);
  codes.length = 0;
}

async function requestAndSettle(...limits: FastifyLimit[]): Promise<void> {
  const app = Fastify();
  for (const options of limits) await app.register(rateLimit, options);
  app.get("/", (request) => settle(request, 2).then(() => "hello"));
  assert.equal((await app.inject("/")).statusCode, 200);
}

const limit = new Limiter("99/day");
const pausing = async () => new Response(null, { status: 429, headers: { "Retry-After": "120" } });
await pacedFetch(limit, { timeoutMs: 0, fetch: pausing })("https://api.example.com");
expectWarning("long_pause");

// observe ignores the no-op meter itself.
const meter: Meter = Object.create(createNoopMeter());
for (const api of [limit, new Limiter("1/day")]) observe({ api }, meter);
expectWarning("metrics");

await requestAndSettle({ limit, dryRun: true }, { limit });
expectWarning("shared_counters");
await requestAndSettle({ limit: "9/day", dryRun: true, cost: () => assert.fail() }, { limit });
expectWarning("dry_run_failed");
await requestAndSettle({ limit }, { limit: "9/day", dryRun: true });
expectWarning("wrong_option");
await requestAndSettle({ limit: "9/day", name: "api" }, { limit: "9/day", name: "api", lockoutMs: 1 });
expectWarning("split_over_routes");

const failing = forFetch(Object.assign(new Limiter("9/day"), { reset: () => assert.fail() }), { key: () => "ada" });
await failing((request) => failing.reset(request).then(() => new Response()))(new Request("http://localhost/"));
expectWarning("reset_failed");

globalThis.fetch = async () => new Response();
const paced = pacedFetch(new Limiter("9/day"), { timeoutMs: 0 });
globalThis.fetch = (input) => Promise.resolve().then(() => paced(input));
await fetch("http://localhost/");
expectWarning("global_fetch");

const keyed = Fastify();
await keyed.register(rateLimit, { limit: "9/day", key: () => "ada" });
keyed.get("/", { config: { rateLimit: { limit: "5/day" } } }, () => "hello");
await keyed.inject("/");
expectWarning("not_inherited");

// Nest's decorators are called as functions, because their syntax needs a compiler option.
class Home {
  index(): void {}
}
Get()(Home.prototype, "index", { value: Home.prototype.index });
Controller()(Home);
class Site {}
const catchAll = { provide: APP_FILTER, useValue: { catch: () => assert.fail() } };
Module({ imports: [RateLimitModule.forRoot("0/day")], controllers: [Home], providers: [catchAll] })(Site);
const nest = await NestFactory.create<NestFastifyApplication>(Site, new FastifyAdapter(), { logger: false });
await nest.init();
assert.equal((await nest.inject({ url: "/" })).statusCode, 429);
expectWarning("bypassed_filter");
await nest.close();

const proxied = Fastify();
await proxied.register(rateLimit, { limit: "9/day" });
await proxied.inject({ url: "/", headers: { "x-real-ip": "203.0.113.7" } });
expectWarning("missing_forwarding_field");

await forExpress("9/day").resetKey(ipKeyGenerator("2001:db8::1"));
expectWarning("ignored_option");
