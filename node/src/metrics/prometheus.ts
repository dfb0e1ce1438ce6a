// Limiter metrics for prom-client.
import { Counter, Gauge, type Registry, register } from "prom-client";
import { wrongType } from "../internal.js";
import { FAMILIES, samplesOf } from "./families.js";
import { type Limiters, checkLimiters } from "./limiters.js";

export type { Limiters } from "./limiters.js";

/**
 * Registers metrics that report the limiters' statistics to prom-client. They are read on each scrape, so checks pay no
 * overhead. Call it once per registry.
 *
 * Under `AggregatorRegistry`, counters are summed over the workers, and gauges show the highest value of any worker.
 *
 * ```js
 * registerMetrics({ login: new Limiter("5/minute"), site: rateLimit("100/minute") });
 * ```
 *
 * @param limiters - Limiters or middleware, keyed by the value of their `limiter` label.
 * @param registry - The registry that gets the metrics. Defaults to prom-client's global one.
 * @throws `TypeError` if a value is neither a limiter nor a middleware.
 */
export function registerMetrics(limiters: Limiters, registry: Pick<Registry, "registerMetric"> = register): void {
  checkLimiters(limiters);
  if (typeof registry?.registerMetric !== "function") wrongType("registry", registry, "a Registry of prom-client");
  for (const family of FAMILIES) {
    const { name, help, label, type } = family;
    const common = {
      help,
      labelNames: label === undefined ? ["limiter"] : ["limiter", label],
      registers: [registry as Registry],
      async collect(this: Counter | Gauge) {
        const samples = await samplesOf(family, limiters);
        // A counter of prom-client cannot be set. Nothing is awaited from here on, so concurrent scrapes do not add up.
        this.reset();
        for (const [labels, value] of samples) this.inc(labels, value);
      },
    };
    // A sum would count the keys of a file store, or the members of a cluster, once per worker.
    if (type === "gauge") new Gauge({ ...common, name, aggregator: "max" });
    else new Counter({ ...common, name: `${name}_total` });
  }
}
