/** Metrics for prom-client and OpenTelemetry. */
import { createNoopMeter } from "@opentelemetry/api";
import { Registry as ClientRegistry } from "@prometheus-io/client";
import { Registry } from "prom-client";
import { Limiter, shared } from "ratelimit-rs";
import { rateLimit } from "ratelimit-rs/express";
import { observe } from "ratelimit-rs/opentelemetry";
import { type Limiters, registerMetrics } from "ratelimit-rs/prometheus";

const limiters = { a: new Limiter("1/s"), b: shared("1/s", { name: "b", store: "memory://" }), c: rateLimit("1/s") };
const inMap: Limiters = new Map([["a", limiters.a]]);

registerMetrics(limiters) satisfies void;
registerMetrics(inMap, new Registry());
observe(inMap, createNoopMeter()) satisfies void;
() => observe(limiters);
registerMetrics(inMap, new ClientRegistry());
