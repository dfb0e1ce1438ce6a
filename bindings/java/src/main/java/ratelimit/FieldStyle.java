package ratelimit;

/** Selects the rate limit headers of a response. */
public enum FieldStyle {
    /** RateLimit-Policy and RateLimit. */
    STANDARD,
    /** The standard headers, plus X-RateLimit-Limit, -Remaining and -Reset. */
    LEGACY,
    /** No rate limit headers. A denial still has Retry-After. */
    OFF
}
