package ratelimit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class ConsumeTest {
    private static final Duration LONG = Duration.ofHours(1);

    /** Runs a function as what follows a wait that had no answer yet. */
    static Decision afterAWait(Callable<Decision> function) throws Exception {
        Limiter limiter = new Limiter("sliding 1/day");
        limiter.check("ada");
        FutureTask<Decision> task = new FutureTask<>(function);
        limiter.consumeAsync(Key.of("ada"), 1, Duration.ofDays(2)).thenRun(task);
        limiter.reset("ada");
        return task.get();
    }

    @Test
    void waitsGetTheirPermitsInOrder() throws Exception {
        Limiter limiter = new Limiter("sliding 1/10ms");
        List<CompletableFuture<Decision>> waits = Stream.generate(() -> limiter.consumeAsync(Key.of("ada"), 1, LONG))
                .limit(20)
                .toList();
        Decision last = limiter.consume("ada", 1, LONG);
        List<Long> times = Stream.concat(waits.stream().map(CompletableFuture::join), Stream.of(last))
                .map(Decision::atMs)
                .toList();
        assertEquals(times.stream().sorted().distinct().toList(), times);
        assertEquals(21, limiter.stats().allowed());
    }

    @Test
    void whatFollowsAWaitCanWaitAgain() throws Exception {
        Limiter limiter = new Limiter("sliding 1/50ms");
        Decision third = afterAWait(() -> {
            limiter.check("ada");
            limiter.consume("ada", 1, LONG);
            return limiter.consumeAsync(Key.of("ada"), 1, LONG).join();
        });
        assertTrue(third.isAllowed());
    }

    @Test
    void everyDurationIsATimeout() throws Exception {
        Limiter limiter = new Limiter("sliding 1/day");
        assertTrue(limiter.consume("ada", 1, Duration.ofSeconds(Long.MAX_VALUE)).isAllowed());
        assertTrue(limiter.consume("ada", 1, Duration.ofNanos(1)).isTimedOut());
        assertFalse(limiter.consume("ada", 1, Duration.ofNanos(-1)).isAllowed());
    }

    @Test
    void aFutureThatTimesOutTakesNothing() throws Exception {
        Limiter limiter = new Limiter("sliding 1/day");
        Decision first = limiter.check("ada");
        Duration days = Duration.ofDays(2);
        CompletableFuture<Decision> failed = limiter.consumeAsync(Key.of("ada"), 1, days);
        failed.orTimeout(1, TimeUnit.MILLISECONDS);
        assertInstanceOf(TimeoutException.class, assertThrows(ExecutionException.class, failed::get).getCause());
        CompletableFuture<Decision> replaced = limiter.consumeAsync(Key.of("ada"), 1, days);
        assertEquals(first, replaced.completeOnTimeout(first, 1, TimeUnit.MILLISECONDS).get());
        limiter.reset("ada");
        assertTrue(limiter.consume("ada", 1, LONG).isAllowed());
    }

    @Test
    void aWaitStartsNoThread() throws Exception {
        long before = ManagementFactory.getThreadMXBean().getTotalStartedThreadCount();
        Limiter free = new Limiter("1000/day");
        Limiter paced = new Limiter("sliding 1/2ms");
        for (int i = 0; i < 200; i++) {
            assertTrue(free.consumeAsync(Key.of("ada"), 1, LONG).isDone());
            assertTrue(free.consume("ada", 1, LONG).isAllowed());
            assertTrue(paced.consume("ada", 1, LONG).isAllowed());
        }
        long started = ManagementFactory.getThreadMXBean().getTotalStartedThreadCount() - before;
        assertTrue(started < 10, started + " threads");
    }

    @Test
    void consumeReturnsAtOnceIfTheTimeoutIsTooShort() throws Exception {
        Limiter limiter = new Limiter("sliding 1/day");
        assertFalse(limiter.consume("ada", 1, LONG).isTimedOut());
        Decision refused = limiter.consume("ada", 1, Duration.ofSeconds(1));
        assertEquals(Decision.Kind.DENIED, refused.kind());
        assertTrue(refused.isTimedOut());
        RateLimitException wrong =
                assertThrows(RateLimitException.class, () -> limiter.consume("ada", -1, Duration.ZERO));
        assertEquals("cost is -1, must be from 1 to 4294967295", wrong.getMessage());
    }

    @Test
    void aWaitEndsWithItsThreadOrFutureOrLimiter() throws Exception {
        Limiter limiter = new Limiter("sliding 1/day");
        limiter.check("ada");
        Duration days = Duration.ofDays(2);

        FutureTask<Decision> task = new FutureTask<>(() -> limiter.consume("ada", 1, days));
        Thread thread = new Thread(task);
        thread.start();
        while (thread.getState() != Thread.State.WAITING) {
            Thread.sleep(1);
        }
        thread.interrupt();
        assertInstanceOf(
                InterruptedException.class, assertThrows(ExecutionException.class, task::get).getCause());

        CompletableFuture<Decision> cancelled = limiter.consumeAsync(Key.of("ada"), 1, days);
        assertTrue(cancelled.cancel(true));
        assertTrue(cancelled.isCancelled());
        assertFalse(cancelled.cancel(true));

        CompletableFuture<Decision> closed = limiter.consumeAsync(Key.of("ada"), 1, days);
        limiter.close();
        assertInstanceOf(
                IllegalStateException.class, assertThrows(ExecutionException.class, closed::get).getCause());
        assertThrows(IllegalStateException.class, () -> limiter.consume("ada", 1, days));
    }
}
