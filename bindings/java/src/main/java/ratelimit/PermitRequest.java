package ratelimit;

/**
 * The permits that {@link Limiters} asks of one limiter.
 *
 * @param limiter a limiter in any store
 * @param key the key
 * @param cost how many permits
 */
public record PermitRequest(Limiter limiter, Key key, long cost) {
    /** Asks for one permit. */
    public PermitRequest(Limiter limiter, String key) {
        this(limiter, key, 1);
    }

    /** Asks for several permits. */
    public PermitRequest(Limiter limiter, String key, long cost) {
        this(limiter, Key.of(key), cost);
    }
}
