// Finds this package's objects behind proxies, such as those that `@nestjs/observe` puts around each provider.

/**
 * An object that a user can inject, and that this package compares or looks up. A proxy forwards the property, but has
 * another identity and no private fields.
 *
 * The name is not a symbol, because bundlers keep every unused class that has a computed key.
 */
export interface Identified {
  /** The object itself. */
  readonly ratelimitSelf?: Identified;
}

/** Returns this package's object behind any number of proxies, or else the argument. */
export function unwrapped<T>(value: T): T {
  // A mock may throw for a property that it lacks, or answer for every property.
  const self = "ratelimitSelf" in Object(value) ? (value as Identified).ratelimitSelf : undefined;
  return self && self.ratelimitSelf === self ? (self as T) : value;
}
