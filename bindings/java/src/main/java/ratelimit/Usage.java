package ratelimit;

/**
 * What a key has used of one policy. A blocked key shows its state at the end of the block.
 *
 * @param policy the index of the policy
 * @param limit the limit or capacity of that policy
 * @param used permits that count against the key. Charges and views can put it above the limit. For a token bucket it
 *     is the missing permits, rounded up
 * @param remaining the limit minus {@code used}, or 0 if that is negative
 * @param resetAfterMs the time until a fixed window ends, even if it is unused. For other algorithms it is the time
 *     until {@code remaining} increases, or 0 if it cannot
 * @param blocked whether the key is blocked, by {@link Limiter#block} or a lockout
 */
public record Usage(int policy, long limit, long used, long remaining, long resetAfterMs, boolean blocked) {
    static final int SIZE = 32;

    /** Reads the ratelimit_usage_t at an offset in a call's result. */
    static Usage read(Scratch scratch, int at) {
        return new Usage(
                scratch.getInt(at),
                Integer.toUnsignedLong(scratch.getInt(at + 4)),
                Integer.toUnsignedLong(scratch.getInt(at + 8)),
                Integer.toUnsignedLong(scratch.getInt(at + 12)),
                scratch.getLong(at + 16),
                scratch.getByte(at + 24) != 0);
    }
}
