package ratelimit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** The migration from Bucket4j in docs/languages/java.md. tests/web/test_recipes.py checks that its code is here. */
class MigratingTest {
    private final Time time = new Time();
    private final String key = "ada";
    private final long n = 10;

    private Limiter withTestClock(Limiter limiter) {
        return Limiter.builder(limiter.policies()).clock(time).build();
    }

    @Test
    void theCallsOfAGreedyBucket() throws InterruptedException {
        Limiter limiter = withTestClock(new Limiter("bucket 50 + 10/second"));
        assertTrue(limiter.peek(key, n).isAllowed());
        assertEquals(50, limiter.remaining(key));
        assertTrue(limiter.check(key, n).isAllowed());
        Decision decision = limiter.check(key, n);
        assertEquals(30, decision.remaining());
        assertEquals(n, limiter.refund(key, decision));
        Duration timeout = Duration.ofSeconds(1);
        assertTrue(limiter.consume(key, n, timeout).isAllowed());
        assertEquals(80, limiter.withLimits("bucket 100 + 20/second").remaining(key));
        assertThrows(RateLimitException.class, () -> limiter.withLimits("bucket 50 + 5/second"));

        // The fourth charge leaves a debt of 10.
        for (int i = 0; i < 4; i++) limiter.charge(key, n);
        assertEquals(2000, limiter.check(key, n).retryAfterMs());
        assertFalse(limiter.consume(key, n, timeout).isAllowed());
    }

    @Test
    void eachPermitOfASlidingWindowReturnsAMinuteAfterItsUse() {
        Limiter limiter = withTestClock(new Limiter("sliding 100/minute"));
        limiter.check(key, 40);
        time.ms = 30_000;
        limiter.check(key, 60);
        time.ms = 60_000;
        assertEquals(40, limiter.remaining(key));
    }

    @Test
    void bothLimitsApply() {
        Limiter limiter = withTestClock(new Limiter("bucket 5/second; bucket 100/hour"));
        for (int second = 0; second < 20; second++) {
            assertTrue(limiter.check(key, 5).isAllowed());
            assertFalse(limiter.allow(key));
            time.ms += 1000;
        }
        assertFalse(limiter.allow(key));
    }

    @Test
    void aCheckTakesPermitsAheadOfAWaitingCall() {
        Limiter limiter = new Limiter("bucket 2 + 1/day");
        assertTrue(limiter.allow(key));
        CompletableFuture<Decision> waiting = limiter.consumeAsync(Key.of(key), 2, Duration.ofDays(9));
        assertTrue(limiter.allow(key));
        assertTrue(waiting.cancel(true));
    }
}
