package ratelimit;

import java.util.concurrent.CompletableFuture;

/**
 * A refund or a rollback that has been started. It is for middleware, which does not need the number of permits that
 * {@link Limiter#refund} returns.
 *
 * <p>On a virtual thread with a network store, starting it does not wait for the store. Code that holds a monitor can
 * therefore leave out {@link #await}, which would pin the thread before Java 24. In all other cases it has completed
 * when the starting method returns.
 */
public final class Refund {
    private static final Refund COMPLETED = new Refund(CompletableFuture.completedFuture(null));

    private final CompletableFuture<?> result;

    private Refund(CompletableFuture<?> result) {
        this.result = result;
    }

    /** Starts to release the permits of an allowed decision, as {@link Limiter#refund} does. */
    public static Refund start(Limiter limiter, Key key, Decision decision) {
        return start(Library::ratelimit_refund, Library::ratelimit_refund_or_start, limiter, key, decision);
    }

    /** Starts to roll back an allowed decision, as {@link Limiter#undo} does. */
    public static Refund startUndo(Limiter limiter, Key key, Decision decision) {
        return start(Library::ratelimit_undo, Library::ratelimit_undo_or_start, limiter, key, decision);
    }

    private static Refund start(
            NativeLimiter.OnKey blocking, Wait.Release async, Limiter limiter, Key key, Decision decision) {
        NativeLimiter used = limiter.open();
        long nowMs = limiter.now();
        if (!used.wouldPin()) {
            used.release(blocking, key, decision, nowMs);
            return COMPLETED;
        }
        // The asynchronous functions take no time.
        if (nowMs != Library.NOW) {
            return new Refund(BlockingCalls.start(() -> used.release(blocking, key, decision, nowMs)));
        }
        return new Refund(Wait.startInternal(Wait.forRelease(async, used, key, decision)));
    }

    /**
     * Blocks until the store has replied or the limiter's deadline has passed. An interrupt does not end the wait, and
     * the thread keeps its interrupt status.
     *
     * @throws RateLimitException if the call has failed
     */
    public void await() {
        Wait.uninterruptibly(result);
    }
}
