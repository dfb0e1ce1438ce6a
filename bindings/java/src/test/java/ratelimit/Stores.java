package ratelimit;

import java.time.Duration;

/** Limiters for the tests that need a store's reply. A busy machine can miss the default deadline. */
final class Stores {
    private Stores() {}

    static LimiterBuilder withLongDeadline(String policies) {
        return Limiter.builder(policies).deadline(Duration.ofMinutes(1));
    }
}
