package ratelimit;

import com.sun.jna.Pointer;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.IntFunction;

/** A wait for permits, or for a store's reply. */
final class Wait<T> extends CompletableFuture<T> {
    private static final AtomicLong NEXT = new AtomicLong();
    /** The pending waits, by the number that the library passes to {@link #DONE}. */
    private static final Map<Long, Wait<?>> ALL = new ConcurrentHashMap<>();

    private static final Library.Done DONE = Library.attached(
            (context, status, decision) -> ALL.remove(Pointer.nativeValue(context)).end(status, decision, 1, 0),
            "ratelimit-answers");

    static final Library.AllDone ALL_DONE = Library.attached(
            (context, status, decisions, count, index) ->
                    ALL.remove(Pointer.nativeValue(context)).end(status, decisions, count, index),
            "ratelimit-answers");

    /**
     * Completes the callers' futures, in order. A dependent stage can block on another wait, so it must not run on the
     * library's callback thread. The pool adds a thread while its own is blocked on a future.
     */
    private static final Executor CONTINUATIONS =
            new ForkJoinPool(1, ForkJoinPool.defaultForkJoinWorkerThreadFactory, null, true);

    private static final Duration LONGEST = Duration.ofMillis(Long.MAX_VALUE);

    /** Where the results of {@link Start} are, after the ticket. */
    static final int INDEX = 8;

    static final int DECISIONS = 16;

    /** Calls the library, with room for the results in the scratch memory. Returns the status. */
    interface Start {
        int call(Scratch scratch, long context);
    }

    /** Builds the result from the decisions and the index that the library wrote. */
    interface Read<T> {
        T from(IntFunction<Decision> decisions, int index);
    }

    /** What to wait for. Its limiters are not freed while something waits for them. */
    record Request<T>(List<NativeLimiter> limiters, long[] costs, Start start, Read<T> read) {}

    private final Request<T> request;
    private final Executor completer;
    private final long number = NEXT.incrementAndGet();
    private volatile long ticket;

    private Wait(Request<T> request, Executor completer) {
        this.request = request;
        this.completer = completer;
    }

    static Request<Decision> forKey(NativeLimiter limiter, Key key, long cost, Duration timeout) {
        Start start = (scratch, context) -> {
            long written = key.write(scratch);
            long ticket = scratch.result(DECISIONS + Decision.SIZE);
            return Library.ratelimit_consume_or_start(
                    limiter.address, written, cost, milliseconds(timeout), DONE, context, ticket + DECISIONS, ticket);
        };
        return new Request<>(List.of(limiter), new long[] {cost}, start, (decisions, index) -> decisions.apply(0));
    }

    static Request<Decision> forCheck(NativeLimiter limiter, Key key, long cost) {
        Start start = (scratch, context) -> {
            long written = key.write(scratch);
            long ticket = scratch.result(DECISIONS + Decision.SIZE);
            return Library.ratelimit_check_or_start(
                    limiter.address, written, cost, DONE, context, ticket + DECISIONS, ticket);
        };
        return new Request<>(List.of(limiter), new long[] {cost}, start, (decisions, index) -> decisions.apply(0));
    }

    /** Settles the decision, or charges the cost if the decision is null. */
    static Request<Void> forSettle(NativeLimiter limiter, Key key, Decision decision, long cost) {
        Start start = (scratch, context) -> {
            long written = key.write(scratch);
            long estimate = decision == null ? 0 : decision.write(scratch);
            long ticket = scratch.result(DECISIONS);
            return Library.ratelimit_settle_or_start(limiter.address, written, estimate, cost, DONE, context, ticket);
        };
        return new Request<>(List.of(limiter), new long[] {cost}, start, (decisions, index) -> null);
    }

    static <T> Wait<T> start(Request<T> request) {
        return new Wait<>(request, CONTINUATIONS).begin();
    }

    static <T> T block(Request<T> request) throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        return startInternal(request).await();
    }

    /** Starts a wait that completes on the library's callback thread, so it must get no dependent stages. */
    static <T> Wait<T> startInternal(Request<T> request) {
        return new Wait<>(request, Runnable::run).begin();
    }

    /** Blocks as a C function does: an interrupt cancels nothing, and the thread keeps its interrupt status. */
    static <T> T uninterruptibly(CompletableFuture<T> result) {
        try {
            return result.join();
        } catch (CompletionException failed) {
            if (failed.getCause() instanceof Error error) {
                throw error;
            }
            if (failed.getCause() instanceof RateLimitException invalid) {
                // It was created on another thread, whose stack does not show the caller.
                invalid.fillInStackTrace();
            }
            throw (RuntimeException) failed.getCause();
        }
    }

    /** Converts a timeout. It is rounded up, and one in the past is 0. */
    static long milliseconds(Duration timeout) {
        if (timeout.isNegative()) {
            return 0;
        }
        return timeout.compareTo(LONGEST) < 0 ? timeout.plusNanos(999_999).toMillis() : Long.MAX_VALUE;
    }

    private Wait<T> begin() {
        Scratch scratch = Scratch.begin();
        int status;
        ALL.put(number, this);
        try {
            status = request.start.call(scratch, number);
            ticket = status == 0 ? scratch.getLong(0) : 0;
        } finally {
            Reference.reachabilityFence(request);
            if (ticket == 0) {
                ALL.remove(number);
            }
        }
        if (ticket != 0) {
            return this;
        }
        if (status == Library.CLOSED || status == Library.TOO_MANY_WAITERS) {
            super.completeExceptionally(error(status));
        } else {
            RateLimitException.check(status, request.costs);
            IntFunction<Decision> decisions = i -> scratch.getDecision(DECISIONS + i * Decision.SIZE);
            super.complete(request.read.from(decisions, (int) scratch.getLong(INDEX)));
        }
        return this;
    }

    private void end(int status, Pointer decided, long count, long index) {
        if (status == 0) {
            ByteBuffer bytes = decided.getByteBuffer(0, count * Decision.SIZE).order(ByteOrder.nativeOrder());
            T result = request.read.from(i -> Decision.read(bytes, i * Decision.SIZE), (int) index);
            completer.execute(() -> super.complete(result));
        } else {
            RuntimeException error = error(status);
            completer.execute(() -> super.completeExceptionally(error));
        }
    }

    private static RuntimeException error(int status) {
        return status == Library.CLOSED ? new LimiterClosedException() : RateLimitException.last(status);
    }

    @Override
    public boolean cancel(boolean mayInterrupt) {
        return leave() && super.cancel(mayInterrupt);
    }

    @Override
    public boolean complete(T result) {
        return leave() && super.complete(result);
    }

    @Override
    public boolean completeExceptionally(Throwable error) {
        return leave() && super.completeExceptionally(error);
    }

    /** Cancels the wait without taking permits. Returns false if its result has arrived or is on its way. */
    private boolean leave() {
        Scratch scratch = Scratch.begin();
        RateLimitException.check(Library.ratelimit_consume_cancel(ticket, scratch.result(1)));
        return scratch.getByte(0) != 0 && ALL.remove(number, this);
    }

    /** Blocks for the result. An interrupt cancels the wait. */
    private T await() throws InterruptedException {
        try {
            return get();
        } catch (InterruptedException interrupted) {
            if (cancel(true)) {
                throw interrupted;
            }
            // Too late to cancel, so return the result and keep the interrupt flag.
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
