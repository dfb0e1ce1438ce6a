package ratelimit;

import java.lang.ref.Reference;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntFunction;
import java.util.stream.IntStream;

/**
 * Takes permits from several limiters, or from none.
 *
 * <pre>{@code
 * Decisions got = Limiters.checkAll(List.of(new PermitRequest(calls, "ada"), new PermitRequest(tokens, "ada", 4000)));
 * }</pre>
 *
 * Naming the same counters and key twice is an error. Warnings go to the first limiter that has a store.
 */
public final class Limiters {
    private static final long REQUEST_SIZE = 40;

    private final List<PermitRequest> requests;
    private final List<NativeLimiter> limiters;
    private final long[] costs;

    private Limiters(List<PermitRequest> given) {
        requests = List.copyOf(given);
        limiters = requests.stream().map(request -> request.limiter().open()).toList();
        costs = requests.stream().mapToLong(PermitRequest::cost).toArray();
    }

    /**
     * Takes the permits of all requests, or of none. They are checked in order, and the earlier ones are rolled back
     * after a denial. That is not atomic: a concurrent call can be denied because of permits that are about to be
     * rolled back, so put the tightest limit first.
     */
    public static Decisions checkAll(List<PermitRequest> requests) {
        return new Limiters(requests).check();
    }

    /**
     * Blocks until all requests can be allowed together, and takes their permits. It holds no permits while it waits,
     * and later calls of this process for the same keys cannot starve it. If the wait would exceed the timeout, it
     * returns a denial.
     *
     * @throws InterruptedException if the thread is interrupted; no permits are taken
     */
    public static Decisions consumeAll(List<PermitRequest> requests, Duration timeout) throws InterruptedException {
        return Wait.block(new Limiters(requests).waiting(timeout));
    }

    /**
     * Waits until all requests can be allowed together, without blocking a thread. Cancelling or completing the future
     * cancels the wait without taking permits. Dependent stages run on one thread that all waits share.
     */
    public static CompletableFuture<Decisions> consumeAllAsync(List<PermitRequest> requests, Duration timeout) {
        return Wait.start(new Limiters(requests).waiting(timeout));
    }

    private Decisions check() {
        // If the limiters do not agree on the time, the library reads the clock of each.
        long[] times = requests.stream().mapToLong(request -> request.limiter().now()).distinct().toArray();
        long nowMs = times.length == 1 ? times[0] : Library.NOW;
        for (NativeLimiter limiter : limiters) {
            if (limiter.wouldPin()) {
                return BlockingCalls.run(() -> checkAt(nowMs));
            }
        }
        return checkAt(nowMs);
    }

    private Decisions checkAt(long nowMs) {
        Scratch scratch = Scratch.begin();
        long written = write(scratch);
        long index = scratch.result(8 + (long) Decision.SIZE * costs.length);
        int status = Library.ratelimit_check_all(written, costs.length, nowMs, index + 8, index);
        Reference.reachabilityFence(limiters);
        RateLimitException.check(status, costs);
        return read(i -> scratch.getDecision(8 + i * Decision.SIZE), (int) scratch.getLong(0));
    }

    private Wait.Request<Decisions> waiting(Duration timeout) {
        long timeoutMs = Wait.milliseconds(timeout);
        Wait.Start start = (scratch, context) -> {
            long written = write(scratch);
            long ticket = scratch.result(Wait.DECISIONS + (long) Decision.SIZE * costs.length);
            long decisions = ticket + Wait.DECISIONS;
            return Library.ratelimit_consume_all_or_start(
                    written, costs.length, timeoutMs, Wait.ALL_DONE, context, decisions, ticket + Wait.INDEX, ticket);
        };
        return new Wait.Request<>(limiters, costs, start, this::read);
    }

    /** Writes an array of ratelimit_request and returns its address. */
    private long write(Scratch scratch) {
        long[] keys = new long[costs.length];
        int[] lengths = new int[costs.length];
        for (int i = 0; i < costs.length; i++) {
            keys[i] = requests.get(i).key().put(scratch);
            lengths[i] = scratch.length();
        }
        long array = scratch.reserve(REQUEST_SIZE * costs.length);
        for (int i = 0; i < costs.length; i++) {
            scratch.putLong(limiters.get(i).address).putLong(keys[i]).putLong(lengths[i]);
            scratch.putInt(requests.get(i).key().kind()).putLong(costs[i]);
        }
        return array;
    }

    private Decisions read(IntFunction<Decision> decisions, int index) {
        return index < costs.length
                ? new Decisions(List.of(), Optional.of(decisions.apply(index)), index)
                : new Decisions(IntStream.range(0, costs.length).mapToObj(decisions).toList(), Optional.empty(), -1);
    }
}
