// Limiter metrics for OpenTelemetry.
import { type Meter, createNoopMeter, metrics } from "@opentelemetry/api";
import { report, wrongType } from "../internal.js";
import { FAMILIES, samplesOf } from "./families.js";
import { type Limiters, checkLimiters, entriesOf } from "./limiters.js";

export type { Limiters } from "./limiters.js";

/** The version of the package, which the build fills in. */
declare const VERSION: string;

/** The limiters that each meter reports, by name. */
const observed = new WeakMap<Meter, Map<string, unknown>>();

/**
 * Registers observable instruments that report the limiters' statistics to OpenTelemetry. They are read at each
 * collection, so checks pay no overhead.
 *
 * A later call adds its limiters. One that reuses a name replaces the earlier limiter, with a `metrics` warning.
 *
 * ```js
 * observe({ login: new Limiter("5/minute"), site: rateLimit("100/minute") });
 * ```
 *
 * @param limiters - Limiters or middleware, keyed by the value of their `limiter` attribute.
 * @param meter - The meter that owns the instruments. Defaults to a meter from the global provider, so start the SDK
 *   first.
 * @throws `TypeError` if a value is neither a limiter nor a middleware.
 */
export function observe(limiters: Limiters, meter: Meter = globalMeter()): void {
  checkLimiters(limiters);
  if (typeof meter?.createObservableGauge !== "function") wrongType("meter", meter, 'a Meter. Write provider.getMeter("app")');
  warnOfReplaced(limiters, meter);
  for (const family of FAMILIES) {
    const create = family.type === "counter" ? "createObservableCounter" : "createObservableGauge";
    meter[create](family.name, { description: family.help, unit: family.unit }).addCallback(async (result) => {
      for (const [attributes, value] of await samplesOf(family, limiters)) result.observe(value, attributes);
    });
  }
}

/** OpenTelemetry silently keeps only the last sample of a name. */
function warnOfReplaced(limiters: Limiters, meter: Meter): void {
  if (meter === createNoopMeter()) return;
  const known = observed.get(meter) ?? new Map<string, unknown>();
  observed.set(meter, known);
  for (const [name, value] of entriesOf(limiters)) {
    if (known.has(name) && known.get(name) !== value) {
      const message = `limiters[${JSON.stringify(name)}] is already observed on this meter, so it replaces the earlier limiter`;
      report({ code: "metrics", message });
    }
    known.set(name, value);
  }
}

/** A meter from before the SDK started stays a no-op for ever, and OpenTelemetry does not say so. */
function globalMeter(): Meter {
  const meter = metrics.getMeter("ratelimit", VERSION);
  if (meter === createNoopMeter()) {
    const message = "OpenTelemetry has no global meter provider, so no metrics are reported. Call observe after the SDK has started";
    report({ code: "no_meter_provider", message });
  }
  return meter;
}
