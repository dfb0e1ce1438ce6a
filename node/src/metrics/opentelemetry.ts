// Limiter metrics for OpenTelemetry.
import { type Meter, createNoopMeter, metrics } from "@opentelemetry/api";
import { report, wrongType } from "../internal.js";
import { FAMILIES, samplesOf } from "./families.js";
import { type Limiters, checkLimiters } from "./limiters.js";

export type { Limiters } from "./limiters.js";

/** The version of the package, which the build fills in. */
declare const VERSION: string;

/**
 * Registers observable instruments that report the limiters' statistics to OpenTelemetry. They are read at each
 * collection, so checks pay no overhead.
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
  for (const family of FAMILIES) {
    const create = family.type === "counter" ? "createObservableCounter" : "createObservableGauge";
    meter[create](family.name, { description: family.help, unit: family.unit }).addCallback(async (result) => {
      for (const [attributes, value] of await samplesOf(family, limiters)) result.observe(value, attributes);
    });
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
