package ratelimit;

import com.sun.jna.Pointer;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.atomic.AtomicLong;

/** A wait for permits. */
final class Wait extends CompletableFuture<Decision> {
    private static final AtomicLong NEXT = new AtomicLong();
    /** The waits that have not ended, by the number that the library passes to {@link #DONE}. */
    private static final Map<Long, Wait> ALL = new ConcurrentHashMap<>();

    private static final Library.Done DONE = Library.attached(
            (context, status, decision) -> ALL.remove(Pointer.nativeValue(context)).end(status, decision),
            "ratelimit-answers");

    /**
     * Completes the futures that programs have, in order. What follows a future can wait for another answer, so it must
     * not run on the thread that brings the answers. The pool adds a thread while its own waits for a future.
     */
    private static final Executor CONTINUATIONS =
            new ForkJoinPool(1, ForkJoinPool.defaultForkJoinWorkerThreadFactory, null, true);

    private static final Duration LONGEST = Duration.ofMillis(Long.MAX_VALUE);

    /** The limiter is not freed while something waits for it. */
    private final Limiter.Open limiter;

    private final Executor completer;
    private final long number = NEXT.incrementAndGet();
    private volatile long ticket;

    private Wait(Limiter.Open limiter, Executor completer) {
        this.limiter = limiter;
        this.completer = completer;
    }

    static Wait start(Limiter.Open limiter, Key key, long cost, Duration timeout) {
        return new Wait(limiter, CONTINUATIONS).begin(key, cost, timeout);
    }

    static Decision block(Limiter.Open limiter, Key key, long cost, Duration timeout) throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        return new Wait(limiter, Runnable::run).begin(key, cost, timeout).await();
    }

    /** Converts a timeout. It is rounded up, and one in the past is 0. */
    static long milliseconds(Duration timeout) {
        if (timeout.isNegative()) {
            return 0;
        }
        return timeout.compareTo(LONGEST) < 0 ? timeout.plusNanos(999_999).toMillis() : Long.MAX_VALUE;
    }

    private Wait begin(Key key, long cost, Duration timeout) {
        long timeoutMs = milliseconds(timeout);
        Scratch scratch = Scratch.begin();
        long written = key.write(scratch);
        long decision = scratch.result(Decision.SIZE + 8);
        ALL.put(number, this);
        int status = Library.ratelimit_consume_or_start(
                limiter.address(), written, cost, timeoutMs, DONE, number, decision, decision + Decision.SIZE);
        ticket = status == 0 ? scratch.getLong(Decision.SIZE) : 0;
        if (ticket != 0) {
            return this;
        }
        ALL.remove(number);
        if (status == Library.CLOSED || status == Library.TOO_MANY_WAITERS) {
            super.completeExceptionally(error(status));
        } else {
            RateLimitException.check(status, cost);
            super.complete(scratch.getDecision(0));
        }
        return this;
    }

    private void end(int status, Pointer decided) {
        if (status == 0) {
            ByteBuffer bytes = decided.getByteBuffer(0, Decision.SIZE).order(ByteOrder.nativeOrder());
            Decision decision = Decision.read(bytes, 0);
            completer.execute(() -> super.complete(decision));
        } else {
            RuntimeException error = error(status);
            completer.execute(() -> super.completeExceptionally(error));
        }
    }

    private static RuntimeException error(int status) {
        return status == Library.CLOSED ? Limiter.closed() : RateLimitException.last(status);
    }

    @Override
    public boolean cancel(boolean mayInterrupt) {
        return leave() && super.cancel(mayInterrupt);
    }

    @Override
    public boolean complete(Decision decision) {
        return leave() && super.complete(decision);
    }

    @Override
    public boolean completeExceptionally(Throwable error) {
        return leave() && super.completeExceptionally(error);
    }

    /** Ends the wait, so that it takes nothing. Returns false if its answer has come or is on its way. */
    private boolean leave() {
        Scratch scratch = Scratch.begin();
        RateLimitException.check(Library.ratelimit_consume_cancel(ticket, scratch.result(1)));
        return scratch.getByte(0) != 0 && ALL.remove(number, this);
    }

    /** Returns the decision. If the thread is interrupted, this ends the wait. */
    private Decision await() throws InterruptedException {
        try {
            return get();
        } catch (InterruptedException interrupted) {
            if (cancel(true)) {
                throw interrupted;
            }
            // The permits were taken just now.
            Thread.currentThread().interrupt();
            return join();
        } catch (ExecutionException failed) {
            if (failed.getCause() instanceof IllegalStateException closed) {
                throw closed;
            }
            throw (RateLimitException) failed.getCause();
        }
    }
}
