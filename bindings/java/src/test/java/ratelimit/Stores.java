package ratelimit;

import java.time.Duration;

/** Limiters for the tests that need a store's reply. A busy machine can miss the default deadline. */
public final class Stores {
    private Stores() {}

    public static LimiterBuilder withLongDeadline(String policies) {
        return Limiter.builder(policies).deadline(Duration.ofMinutes(1));
    }
}
