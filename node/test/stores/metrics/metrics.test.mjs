// The exporters, read back through both Prometheus clients and OpenTelemetry's SDK.
import assert from "node:assert/strict";
import { Controller, Get, Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { metrics } from "@opentelemetry/api";
import { MeterProvider, MetricReader } from "@opentelemetry/sdk-metrics";
import { Registry as RenamedRegistry } from "@prometheus-io/client";
import Fastify from "fastify";
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { isDeepStrictEqual, promisify } from "node:util";
import { Registry } from "prom-client";
import { Cluster, Limiter, onWarning, shared as sharedWithDefaults } from "ratelimit-rs";
import onFastify from "ratelimit-rs/fastify";
import { rateLimit } from "ratelimit-rs/fetch";
import { RateLimitModule } from "ratelimit-rs/nest";
import { observe } from "ratelimit-rs/opentelemetry";
import { registerMetrics } from "ratelimit-rs/prometheus";
import { builds } from "../../support/builds.mjs";
import { freePort } from "../../support/ports.mjs";
import { until } from "../../support/programs.mjs";
import { startRedis } from "../../support/redis.mjs";
import { served } from "../../support/servers.mjs";
import { withLongDeadline } from "../../support/time.mjs";

const shared = withLongDeadline(sharedWithDefaults);

const redis = await startRedis();
const folder = mkdtempSync(join(tmpdir(), "ratelimit-metrics-"));
after(() => (redis.server.kill("SIGKILL"), rmSync(folder, { recursive: true })));
const linuxOnly = { skip: process.platform !== "linux" && "the file store is for Linux" };

const warnings = [];
onWarning(({ code }) => warnings.push(code));

class Reader extends MetricReader {
  async onForceFlush() {}
  async onShutdown() {}

  async metrics() {
    const { resourceMetrics, errors } = await this.collect();
    if (errors.length > 0) throw errors[0];
    return resourceMetrics.scopeMetrics.flatMap(({ metrics }) => metrics);
  }
}

function observed(limiters) {
  const reader = new Reader();
  observe(limiters, new MeterProvider({ readers: [reader] }).getMeter("test"));
  return reader;
}

/** Samples are written as `"decisions api allowed": 2`: the name without prefix and suffix, and the labels' values. */
const sample = (name, labels, value) => [[name.replace(/^ratelimit_|_total$/g, ""), ...labels].join(" "), value];
const parsed = (text) => Object.fromEntries([...text.matchAll(/^(\w+)\{(.*)\} (\d+)$/gm)]
  .map(([, name, labels, value]) => sample(name, [...labels.matchAll(/"(.*?)"/g)].map(([, label]) => label), Number(value))));
const only = (samples, pattern) => Object.fromEntries(Object.entries(samples).filter(([name]) => pattern.test(name)));
const withoutZeros = (samples) => Object.fromEntries(Object.entries(samples).filter(([, value]) => value !== 0));

const scraped = (Class) => (limiters) => {
  const registry = new Class();
  registerMetrics(limiters, registry);
  return async () => parsed(await registry.metrics());
};

/** Each registers limiters, and returns the function that collects their samples. */
const EXPORTERS = {
  "prom-client": scraped(Registry),
  "prometheus-io": scraped(RenamedRegistry),
  OpenTelemetry(limiters) {
    const reader = observed(limiters);
    return async () => Object.fromEntries((await reader.metrics()).flatMap(({ descriptor, dataPoints }) =>
      dataPoints.map(({ attributes, value }) => sample(descriptor.name, Object.values(attributes), value))));
  },
};

async function clusterUrl(...others) {
  const listen = `127.0.0.1:${await freePort()}`;
  return `cluster://${[listen, ...others]}?listen=${listen}`;
}

for (const [library, register] of Object.entries(EXPORTERS)) {
  for (const [build, api] of builds) {
    test(`${library}, ${build}: every collection has the totals and the keys of a limiter in memory`, async () => {
      const options = { maxIdentities: 1 };
      for (const limiter of [new api.Limiter("sliding 2/day", options), api.shared("sliding 2/day", { ...options, name: library, store: "memory://" })]) {
        const collect = register({ api: limiter });
        for (const [key, cost, count] of [["ada", 3, 4], ["ada", 1, 5], ["bob", 1, 1]]) {
          for (let call = 0; call < count; call++) await limiter.check(key, cost);
          await collect();
        }
        for (const samples of await Promise.all([collect(), collect()])) {
          assert.deepEqual(samples, {
            "decisions api allowed": 2, "decisions api denied": 3, "decisions api saturated": 1, "decisions api exceeds_limit": 4,
            "degraded_decisions api busy": 0, "degraded_decisions api failed": 0, "identities api": 1, "max_identities api": 1,
          });
        }
      }
    });
  }

  test(`${library}: Redis has no key gauges, and its failure is counted`, async () => {
    const up = shared("sliding 2/day", { name: library, store: redis.url });
    const down = shared("sliding 2/day", { name: library, store: `redis://127.0.0.1:${await freePort()}` });
    for (const limiter of [up, down]) await limiter.check("ada");
    assert.deepEqual(withoutZeros(await register({ up, down })()), {
      "decisions up allowed": 1, "decisions down allowed": 1, "degraded_decisions down failed": 1,
    });
  });

  test(`${library}: a file store reports its keys`, linuxOnly, async () => {
    const plain = new Limiter("sliding 2/day", { name: library, path: folder, maxIdentities: 50 });
    const stored = shared("sliding 2/day", { name: library, store: `file://${folder}`, maxIdentities: 50 });
    plain.checkMany(["ada", "bob"]);
    assert.deepEqual(only(await register({ plain, stored })(), /identities/), {
      "identities plain": 2, "identities stored": 2, "max_identities plain": 50, "max_identities stored": 50,
    });
  });

  test(`${library}: a cluster reports its members and roles, also if it is opened by URL`, async () => {
    const addresses = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
    const clusters = addresses.map((listen) => Cluster.join(addresses, { listen }));
    const [a, b, url] = [...clusters, await clusterUrl(`127.0.0.1:${await freePort()}`)].map((store) => shared("1/s", { name: "a", store }));
    const collect = register({ a, b, url });
    const expected = ([leader, follower]) => ({
      "cluster_members a connected": 1, "cluster_members b connected": 1, "cluster_members url missing": 1,
      [`cluster_role ${leader} leader`]: 1, [`cluster_role ${follower} follower`]: 1, "cluster_role url leader": 1,
    });
    await until(collect, (samples) => isDeepStrictEqual(withoutZeros(samples), expected(clusters[0].status().isLeader ? "ab" : "ba")));
    await Promise.all(clusters.map((cluster) => cluster.leave()));
    assert.deepEqual(Object.values(only(await collect(), /^cluster_role [ab] /)), [0, 0, 0, 0]);
  });

  test(`${library}: a middleware reports all its plans, and the keys of the fullest`, async () => {
    const key = ({ url }) => url;
    const planOf = ({ url }) => (url.includes("free") ? "sliding 1/day" : "sliding 5/day");
    const base = new Limiter("sliding 1/day");
    const all = {
      fixed: rateLimit("sliding 1/day", { key }),
      plans: rateLimit(planOf, { key, maxIdentities: 10 }),
      views: rateLimit((request) => base.withLimits(planOf(request)), { key }),
    };
    const collect = register(all);
    assert.equal((await collect())["decisions plans allowed"], 0);
    for (const limited of Object.values(all)) {
      for (const path of ["free", "free", "paid1", "paid1", "paid2"]) await limited(() => new Response())(new Request(`http://site/${path}`));
    }
    assert.deepEqual(withoutZeros(await collect()), {
      "decisions fixed allowed": 3, "decisions fixed denied": 2, "identities fixed": 3, "max_identities fixed": 100_000,
      "decisions plans allowed": 4, "decisions plans denied": 1, "identities plans": 2, "max_identities plans": 10,
      "decisions views allowed": 4, "decisions views denied": 1, "identities views": 3, "max_identities views": 100_000,
    });
  });

  test(`${library}: entries can be added later, and one that was disposed of does not fail the others`, async () => {
    const [gone, late] = [new Limiter("1/s"), new Limiter("1/s")];
    const limiters = new Map([["gone", gone]]);
    const collect = register(limiters);
    gone[Symbol.dispose]();
    limiters.set("late", late);
    late.check("ada");
    assert.equal((await collect())["decisions late allowed"], 1);
    limiters.set("wrong", "1/s");
    await assert.rejects(collect, { message: /^limiters\["wrong"\] is "1\/s", must be a limiter/ });
  });

  test(`${library}: what is no limiter fails at registration`, () => {
    const [limiter, own] = [new Limiter("1/s"), { policies: new Limiter("1/s").policies, check() {}, refund() {} }];
    for (const wrong of [limiter, [limiter], rateLimit(limiter, { key: () => "" }), undefined]) {
      assert.throws(() => register(wrong), { code: "wrong_type", message: /^limiters is .*{ api: limiter }/ });
    }
    for (const api of ["1/s", undefined, rateLimit, rateLimit(own, { key: () => "" })]) {
      assert.throws(() => register({ api }), { code: "wrong_type", message: /^limiters\["api"\] is/ });
    }
  });
}

test("a second registerMetrics throws, and a second observe adds its limiters or warns that it replaces one", async () => {
  const [login, search] = [new Limiter("1/s"), new Limiter("1/s")];
  for (const registry of [new Registry(), new RenamedRegistry()]) {
    registerMetrics({ login }, registry);
    assert.throws(() => registerMetrics({ search }, registry), /already been registered/);
  }

  warnings.length = 0;
  const reader = new Reader();
  const meter = new MeterProvider({ readers: [reader] }).getMeter("test");
  for (const limiters of [{ login }, { search }, { login }]) observe(limiters, meter);
  observed({ login: search });
  const [{ dataPoints }] = await reader.metrics();
  assert.deepEqual(new Set(dataPoints.map(({ attributes }) => attributes.limiter)), new Set(["login", "search"]));
  assert.equal(warnings.includes("metrics"), false);
  observe({ login: search }, meter);
  assert.equal(warnings.includes("metrics"), true);
});

test("a limiter that a second observe replaces is no longer reported", async () => {
  const [other, old] = [new Limiter("1/s"), new Limiter("1/s")];
  old.check("ada");
  const reader = new Reader();
  const meter = new MeterProvider({ readers: [reader] }).getMeter("test");
  observe({ other, login: old }, meter);
  observe({ login: shared("1/s", { name: "login", store: () => 1 }) }, meter);
  const points = (await reader.metrics()).flatMap(({ dataPoints }) => dataPoints);
  const values = points.filter(({ attributes }) => attributes.limiter === "login").map(({ value }) => value);
  assert.deepEqual(new Set(values), new Set([0]));
});

test("a Fastify instance reports the limits of its plugin", async () => {
  const app = Fastify();
  await app.register(onFastify, { limit: () => "sliding 2/day" });
  await app.register(onFastify, { limit: "sliding 1/day" });
  await app.register(async (scope) => scope.register(onFastify, { limit: "0/day" }).get("/other", async () => "hello"));
  const collect = EXPORTERS["prom-client"]({ site: app.get("/", async () => "hello") });
  for (let call = 0; call < 2; call++) await app.inject("/");
  assert.deepEqual(withoutZeros(only(await collect(), /^decisions/)), { "decisions site allowed": 3, "decisions site denied": 1 });
});

test("a Nest module reports its limit, also one that is configured later", async (context) => {
  const modules = { now: RateLimitModule.forRoot("9/day"), later: RateLimitModule.forRootAsync({ useFactory: () => ({ limit: "0/day" }) }) };
  const collect = EXPORTERS["prom-client"](modules);
  class Routes { hello() {} }
  Get()(Routes.prototype, "hello", Object.getOwnPropertyDescriptor(Routes.prototype, "hello"));
  Controller()(Routes);
  class App {}
  Module({ imports: Object.values(modules), controllers: [Routes] })(App);
  const app = await (await NestFactory.create(App, { logger: false, abortOnError: false })).init();
  assert.equal((await (await served(context, app.getHttpServer())).ask("/")).status, 429);
  assert.deepEqual(withoutZeros(only(await collect(), /^decisions/)), { "decisions now allowed": 1, "decisions later exceeds_limit": 1 });
});

test("names, descriptions, types, units and labels are Python's", async () => {
  const python = (file) => readFileSync(new URL(`../../../../python/ratelimit/metrics/${file}.py`, import.meta.url), "utf8");
  const constants = Object.fromEntries([...python("_names").matchAll(/^(\w+) = "(.*)"$/gm)].map(([, name, text]) => [name, text]));
  const wanted = [...python("opentelemetry").matchAll(/create_observable_(\w+)\((\w+), .*, "(.*)", (\w+)\)/g)]
    .map(([, type, name, unit, help]) => ({ name: constants[name], help: constants[help], type, unit }));
  const limiters = { memory: new Limiter("1/s"), cluster: shared("1/s", { name: "a", store: await clusterUrl() }) };

  const reported = await observed(limiters).metrics();
  const found = reported.map(({ descriptor: { name, description, unit }, isMonotonic }) =>
    ({ name, help: description, type: isMonotonic ? "counter" : "gauge", unit }));
  assert.deepEqual(found, wanted);
  const labels = new Set(reported.flatMap(({ dataPoints }) => dataPoints.flatMap(({ attributes }) => Object.keys(attributes))));
  const inPython = [...(python("__init__") + python("opentelemetry")).matchAll(/[{ ]"(\w+)": /g)].map(([, label]) => label);
  assert.deepEqual(labels, new Set(inPython.filter((label) => !["login", "ratelimit_warning"].includes(label))));

  const registry = new Registry();
  registerMetrics(limiters, registry);
  assert.deepEqual(
    (await registry.getMetricsAsJSON()).map(({ name, help, type }) => ({ name, help, type })),
    wanted.map(({ name, help, type }) => ({ name: type === "counter" ? `${name}_total` : name, help, type })),
  );
});

test("AggregatorRegistry sums the decisions of all workers, and counts a file store's keys once", linuxOnly, async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [join(import.meta.dirname, "metrics-workers.mjs"), `file://${folder}`]);
  for (const text of JSON.parse(stdout)) {
    assert.deepEqual(withoutZeros(parsed(text)), {
      "decisions own allowed": 12, "decisions own denied": 6, "identities own": 3, "max_identities own": 100_000,
      "decisions common allowed": 5, "decisions common denied": 1, "identities common": 3, "max_identities common": 100_000,
    });
  }
});

test("require works too, and the defaults are the global registry and provider", async () => {
  const require = createRequire(import.meta.url);
  const limiters = { api: new Limiter("1/s") };
  require("ratelimit-rs/prometheus").registerMetrics(limiters);
  assert.match(await require("prom-client").register.metrics(), /^ratelimit_decisions_total{limiter="api",kind="allowed"} 0$/m);

  warnings.length = 0;
  observe(limiters);
  const reader = new Reader();
  metrics.setGlobalMeterProvider(new MeterProvider({ readers: [reader] }));
  require("ratelimit-rs/opentelemetry").observe(limiters);
  assert.equal((await reader.metrics()).length, 4);
  assert.deepEqual(warnings.filter((code) => code !== "store"), ["no_meter_provider"]);
});
