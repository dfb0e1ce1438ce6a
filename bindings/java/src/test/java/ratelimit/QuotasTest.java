package ratelimit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class QuotasTest {
    private static final Duration LONG = Duration.ofDays(2);

    private final Limiter calls = new Limiter("sliding 5/day");
    private final Limiter tokens = new Limiter("sliding 100/day");
    private final List<PermitRequest> both =
            List.of(new PermitRequest(calls, Key.parts("a", "b"), 1), new PermitRequest(tokens, "ada", 60));

    @Test
    void plansCostsAndLockoutsHoldInAFolder(@TempDir Path folder) throws Exception {
        Limiter api = Stores.withLongDeadline("sliding 10/day")
                .store("file://" + folder, "api")
                .lockout(LONG)
                .build();
        Limiter paid = api.withLimits("sliding 100/day");
        List<PermitRequest> requests = List.of(new PermitRequest(calls, "ada"), new PermitRequest(paid, "ada", 60));
        assertEquals(-40, paid.settle("ada", Limiters.consumeAll(requests, LONG).decisions().get(1), 20));
        assertEquals(75, paid.charge("ada", 5).remaining());
        assertTrue(api.check("ada").isBlocked());
        assertFalse(Limiters.checkAll(requests).isAllowed());
        assertEquals(4, calls.remaining("ada"));
    }

    @Test
    void waitsThatEndEarlyLeaveThePermitsToTheNext() throws Exception {
        Limiters.checkAll(both);
        Decisions late = Limiters.consumeAll(both, Duration.ofHours(1));
        assertTrue(late.index() == 1 && late.refusal().orElseThrow().isTimedOut());
        assertTrue(Limiters.consumeAllAsync(both, LONG).cancel(true));

        FutureTask<Decisions> task = new FutureTask<>(() -> Limiters.consumeAll(both, LONG));
        Thread thread = new Thread(task);
        thread.start();
        while (thread.getState() != Thread.State.WAITING) {
            Thread.sleep(1);
        }
        thread.interrupt();
        assertTrue(assertThrows(ExecutionException.class, task::get).getCause() instanceof InterruptedException);

        CompletableFuture<Decisions> next = Limiters.consumeAllAsync(both, LONG);
        tokens.reset("ada");
        assertEquals(List.of(3L, 40L), next.get().decisions().stream().map(Decision::remaining).toList());

        next = Limiters.consumeAllAsync(both, LONG);
        tokens.close();
        assertTrue(assertThrows(ExecutionException.class, next::get).getCause() instanceof IllegalStateException);
        assertEquals(3, calls.remaining(Key.parts("a", "b")));
    }

    @Test
    void aViewEndsWithItsOriginalAndNotTheOtherWay() throws Exception {
        Limiter view = calls.withLimits("sliding 2/day").withLimits("sliding 3/day");
        view.close();
        System.gc();
        assertTrue(calls.consume("ada", 1, LONG).isAllowed());
        assertEquals(1, view.consume("ada", 1, LONG).remaining());
        calls.close();
        assertThrows(IllegalStateException.class, () -> view.check("ada"));
    }

    @Test
    void aBlockIsRoundedUpAndANegativeNumberIsNamed() {
        Limiter limiter = Limiter.builder("5/day").clock(new Time()).build();
        assertEquals(2, limiter.block("ada", Duration.ofNanos(1_000_001)).retryAfterMs());
        List<Runnable> wrong = List.of(
                () -> limiter.block("ada", Duration.ofMillis(-7)),
                () -> limiter.settle("bob", limiter.check("bob"), -7),
                () -> Limiters.checkAll(List.of(new PermitRequest(limiter, "bob", -7))),
                () -> Limiter.builder("5/day").lockout(Duration.ofMillis(-7)).build());
        for (Runnable call : wrong) {
            String message = assertThrows(RateLimitException.class, call::run).getMessage();
            assertTrue(message.contains("-7"), message);
        }
    }
}
