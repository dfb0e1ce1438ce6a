package ratelimit;

import java.beans.ConstructorProperties;
import java.io.Serializable;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;

/**
 * The result of a check: whether the request is allowed, how many permits remain, and when to retry.
 *
 * <p>A copy that went through Java serialization, Jackson or Gson, as in a job queue, can still be settled or refunded.
 *
 * @param kind the kind of the decision
 * @param policy the index of the policy that this decision refers to
 * @param limit the limit of that policy
 * @param remaining the permits still available: the minimum over all policies
 * @param cost the cost of the request
 * @param reserved for the library; read it with {@link #isDegraded}
 * @param resetAfterMs milliseconds until {@code remaining} increases
 * @param retryAfterMs milliseconds after which the same request passes, or {@link #NEVER}
 * @param atMs the time of the decision
 */
public record Decision(
        Kind kind,
        int policy,
        long limit,
        long remaining,
        long cost,
        int reserved,
        long resetAfterMs,
        long retryAfterMs,
        long atMs)
        implements Serializable {
    /** The value of {@code retryAfterMs} when the request can never be allowed. */
    public static final long NEVER = -1;

    static final int SIZE = 48;
    private static final Kind[] KINDS = Kind.values();

    /** The kinds of decisions. Only {@code ALLOWED} takes permits. */
    public enum Kind {
        /** The request may pass. */
        ALLOWED,
        /** There are not enough permits now. */
        DENIED,
        /** The key is new, and the limiter has reached its cap on keys. */
        SATURATED,
        /** The cost is above the limit. Waiting never helps. */
        EXCEEDS_LIMIT
    }

    /** What made a decision: the store, the local fallback, or neither. */
    public enum Decider {
        /** The limiter's own counters: in memory, in a file, on a server or in a cluster. */
        STORE,
        /** The local fallback, because the store was busy or had failed. */
        LOCAL,
        /** The limiter failed open or closed, as set by {@link OnStoreError}. Nothing was counted. */
        NOBODY
    }

    /**
     * Lets Jackson read what it writes. It writes a property for each method named {@code is...}, and rejects
     * properties that no constructor takes. The annotation is the JDK's, so Jackson is no dependency.
     */
    @ConstructorProperties({
        "kind", "policy", "limit", "remaining", "cost", "reserved", "resetAfterMs", "retryAfterMs", "atMs",
        "allowed", "blocked", "degraded", "timedOut"
    })
    private Decision(
            Kind kind,
            int policy,
            long limit,
            long remaining,
            long cost,
            int reserved,
            long resetAfterMs,
            long retryAfterMs,
            long atMs,
            Boolean allowed,
            Boolean blocked,
            Boolean degraded,
            Boolean timedOut) {
        this(kind, policy, limit, remaining, cost, reserved, resetAfterMs, retryAfterMs, atMs);
    }

    /** Returns what made the decision. A refund is sent to the same place. */
    public Decider decidedBy() {
        return Decider.values()[Library.ratelimit_decided_by(write(Scratch.begin()))];
    }

    /** Returns whether the request may pass. */
    public boolean isAllowed() {
        return kind == Kind.ALLOWED;
    }

    /** Returns the shortest wait after which the same request passes; empty if waiting never helps. */
    public Optional<Duration> retryAfter() {
        return retryAfterMs == NEVER ? Optional.empty() : Optional.of(Duration.ofMillis(retryAfterMs));
    }

    /** Returns the time until {@code remaining} increases. */
    public Duration resetAfter() {
        return Duration.ofMillis(resetAfterMs);
    }

    /** Returns the time of the decision. */
    public Instant at() {
        return Instant.ofEpochMilli(atMs);
    }

    /** Returns whether the key is blocked, by {@link Limiter#block} or {@link LimiterBuilder#lockout}. */
    public boolean isBlocked() {
        return Library.ratelimit_is_blocked(write(Scratch.begin())) != 0;
    }

    /** Returns whether the decision may not be exact: the store was busy or had failed, or a cluster lost a process. */
    public boolean isDegraded() {
        return Library.ratelimit_is_degraded(write(Scratch.begin())) != 0;
    }

    /** Returns whether a wait such as {@link Limiter#consume} gave up because of its timeout. */
    public boolean isTimedOut() {
        return Library.ratelimit_is_timed_out(write(Scratch.begin())) != 0;
    }

    /** Reads a ratelimit_decision. */
    static Decision read(ByteBuffer buffer, int at) {
        return new Decision(
                KINDS[buffer.getInt(at)],
                buffer.getInt(at + 4),
                Integer.toUnsignedLong(buffer.getInt(at + 8)),
                Integer.toUnsignedLong(buffer.getInt(at + 12)),
                Integer.toUnsignedLong(buffer.getInt(at + 16)),
                buffer.getInt(at + 20),
                buffer.getLong(at + 24),
                buffer.getLong(at + 32),
                buffer.getLong(at + 40));
    }

    long write(Scratch scratch) {
        long address = scratch.reserve(SIZE);
        scratch.putInt(kind.ordinal()).putInt(policy).putInt((int) limit).putInt((int) remaining);
        scratch.putInt((int) cost).putInt(reserved).putLong(resetAfterMs).putLong(retryAfterMs).putLong(atMs);
        return address;
    }
}
