// Limiter metrics for Prometheus.
import type { Counter, Gauge, Registry } from "prom-client";
import { wrongType } from "../internal.js";
import { installedClients } from "./clients.js";
import { FAMILIES, samplesOf } from "./families.js";
import { type Limiters, checkLimiters } from "./limiters.js";

export type { Limiters } from "./limiters.js";

/** A `Registry` of either client. It is declared here, so that the types compile with only one of them installed. */
interface PrometheusRegistry {
  /** Adds a metric to the registry. */
  registerMetric: (metric: any) => void;
}

/**
 * Registers metrics that report the limiters' statistics to `@prometheus-io/client` or `prom-client`. They are read on
 * each scrape, so checks pay no overhead. Call it once per registry.
 *
 * A Fastify `app` and a Nest module omit the limits that are declared on a single route. To export such a limit, create its
 * limiter yourself, pass it to the route, and register it.
 *
 * Under `node:cluster`, call this in each worker, and scrape the Prometheus client's `AggregatorRegistry` in the
 * primary. Counters are then summed over the workers, and gauges show the highest value of any worker.
 *
 * ```js
 * registerMetrics({ login: new Limiter("5/minute"), site: rateLimit("100/minute") });
 * ```
 *
 * @param limiters - Limiters or middleware, keyed by the value of their `limiter` label.
 * @param registry - The registry that gets the metrics. Defaults to the global registry of each installed client.
 * @throws `TypeError` if a value is neither a limiter nor a middleware, or if no client is installed.
 */
export function registerMetrics(limiters: Limiters, registry?: PrometheusRegistry): void {
  checkLimiters(limiters);
  if (registry !== undefined && typeof registry?.registerMetric !== "function") wrongType("registry", registry, "a Registry of prom-client");
  const clients = installedClients();
  // The program may scrape either client, and a registry accepts the metrics of both.
  const registers = registry === undefined ? clients.map(({ register }) => register) : [registry as Registry];
  const [client] = clients;
  for (const family of FAMILIES) {
    const { name, help, label, type } = family;
    const common = {
      help,
      labelNames: label === undefined ? ["limiter"] : ["limiter", label],
      registers,
      async collect(this: Counter | Gauge) {
        const samples = await samplesOf(family, limiters);
        // A client's counter cannot be set. Nothing is awaited from here on, so concurrent scrapes do not add up.
        this.reset();
        for (const [labels, value] of samples) this.inc(labels, value);
      },
    };
    // A sum would count the keys of a file store, or the members of a cluster, once per worker.
    if (type === "gauge") new client.Gauge({ ...common, name, aggregator: "max" });
    else new client.Counter({ ...common, name: `${name}_total` });
  }
}
