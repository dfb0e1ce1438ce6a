// Limiter metrics for OpenTelemetry.
import { type Meter, createNoopMeter, metrics } from "@opentelemetry/api";
import { report, wrongType } from "../internal.js";
import { FAMILIES, samplesOf } from "./families.js";
import { type Limiters, checkLimiters, entriesOf, identityOf } from "./limiters.js";

export type { Limiters } from "./limiters.js";

/** The version of the package, which the build fills in. */
declare const VERSION: string;

/** What each meter was given to observe, oldest first. */
const observed = new WeakMap<Meter, Limiters[]>();

const limitersOf = (meter: Meter) => new Map(observed.get(meter)?.flatMap(entriesOf));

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
  if (meter === createNoopMeter()) return;
  if (!observed.has(meter)) createInstruments(meter);
  const known = limitersOf(meter);
  observed.set(meter, [...(observed.get(meter) ?? []).filter((each) => each !== limiters), limiters]);
  for (const [name, value] of entriesOf(limiters)) {
    if (known.has(name) && identityOf(known.get(name)) !== identityOf(value)) {
      const message = `limiters[${JSON.stringify(name)}] is already observed on this meter, so it replaces the earlier limiter`;
      report({ code: "metrics", message });
    }
  }
}

/** Runs once per meter. With callbacks for each call, a replaced limiter would still be reported. */
function createInstruments(meter: Meter): void {
  for (const family of FAMILIES) {
    const create = family.type === "counter" ? "createObservableCounter" : "createObservableGauge";
    meter[create](family.name, { description: family.help, unit: family.unit }).addCallback(async (result) => {
      for (const [attributes, value] of await samplesOf(family, limitersOf(meter))) result.observe(value, attributes);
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
