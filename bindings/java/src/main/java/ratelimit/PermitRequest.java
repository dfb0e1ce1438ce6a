package ratelimit;

/**
 * One part of {@link Limiters#checkAll} or {@link Limiters#consumeAll}: a limiter, a key and a cost.
 *
 * @param limiter a limiter in any store
 * @param key the key
 * @param cost how many permits
 */
public record PermitRequest(Limiter limiter, Key key, long cost) {
    /** Describes one permit of a key. */
    public PermitRequest(Limiter limiter, String key) {
        this(limiter, key, 1);
    }

    /** Describes {@code cost} permits of a key. */
    public PermitRequest(Limiter limiter, String key, long cost) {
        this(limiter, Key.of(key), cost);
    }
}
