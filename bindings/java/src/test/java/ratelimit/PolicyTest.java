package ratelimit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

class PolicyTest {
    @Test
    void aPolicyNamesItsPeriodOrStep() {
        List<String> names = Policy.parse("5/day; 5/week; 9/year; sliding 9/day by second").stream()
                .map(policy -> policy.period().orElse("-") + " " + policy.step().orElse("-"))
                .toList();
        assertEquals(List.of("- -", "week -", "year -", "- second"), names);
    }

    @Test
    void aWindowCodeIsNoDuration() {
        Policy policy = Policy.fixedWindow(5, Duration.ofMillis(Policy.parse("5/month").get(0).refill()));
        LimiterBuilder builder = Limiter.builder(List.of(policy));
        assertEquals("window_ms", assertThrows(RateLimitException.class, builder::build).field());
    }
}
