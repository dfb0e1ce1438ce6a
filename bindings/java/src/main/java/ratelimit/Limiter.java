package ratelimit;

import java.lang.ref.Reference;
import java.time.Clock;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;

/**
 * Allows each key a limited number of permits. Make one limiter at start and share it: all threads may use it at the
 * same time.
 *
 * <pre>{@code
 * Limiter limiter = new Limiter("5/second; 1000/day");
 * Decision decision = limiter.check("203.0.113.7");
 * if (!decision.isAllowed()) {
 *     System.out.println("try again in " + decision.retryAfterMs() + " ms");
 * }
 * }</pre>
 *
 * Functions throw a {@link RateLimitException} for a wrong argument, and an {@link IllegalStateException} after
 * {@link #close}. A refused request is a decision.
 */
public final class Limiter implements AutoCloseable {
    private final List<Policy> policies;
    private final Clock clock;
    /** This limiter, unless it is a view. */
    private final Limiter original;

    private volatile NativeLimiter open;

    /**
     * Makes a limiter from text, such as {@code "100/minute"} or {@code "sliding 30/10s"}.
     *
     * @throws RateLimitException if the text does not follow the grammar
     */
    public Limiter(String limits) {
        this(builder(limits));
    }

    Limiter(LimiterBuilder settings) {
        policies = settings.policies;
        clock = settings.clock;
        original = this;
        open = NativeLimiter.of(settings);
    }

    private Limiter(Limiter original, List<Policy> policies) {
        this.policies = policies;
        this.original = original;
        clock = original.clock;
        open = original.open().view(policies);
    }

    /** Starts a limiter with options, from text. */
    public static LimiterBuilder builder(String limits) {
        return new LimiterBuilder(Policy.parse(limits));
    }

    /** Starts a limiter with options, from one to four policies. A request passes only if all of them allow it. */
    public static LimiterBuilder builder(List<Policy> policies) {
        return new LimiterBuilder(List.copyOf(policies));
    }

    /** Returns the limiter's policies. */
    public List<Policy> policies() {
        return policies;
    }

    /**
     * Returns a view: a limiter with the counts, options, waiting calls and statistics of this one, but other limits,
     * such as those of a customer's plan. It asks no store, so a program can make one for each request.
     *
     * @param limits the same algorithms and windows in the same order. The limit of a window can be any, also 0. A
     *     bucket must be the same
     */
    public Limiter withLimits(String limits) {
        return withLimits(Policy.parse(limits));
    }

    /** Does the same as {@link #withLimits(String)}. */
    public Limiter withLimits(List<Policy> policies) {
        return new Limiter(original, List.copyOf(policies));
    }

    /** Takes one permit of the key if it may. */
    public Decision check(String key) {
        return check(Key.of(key), 1);
    }

    /** Takes several permits of the key, or none if there are not enough. */
    public Decision check(String key, long cost) {
        return check(Key.of(key), cost);
    }

    /** Takes several permits of the key, or none if there are not enough. */
    public Decision check(Key key, long cost) {
        return open().decide(Library::ratelimit_check, key, cost, now());
    }

    /** Returns whether {@link #check(String)} allows the request. */
    public boolean allow(String key) {
        return check(key).isAllowed();
    }

    /** Checks several keys in order, like one {@code check} for each. That takes less time for each key. */
    public List<Decision> checkMany(List<Key> keys, long cost) {
        NativeLimiter used = open();
        long nowMs = now();
        Scratch scratch = Scratch.begin();
        long written = Key.writeAll(scratch, keys);
        long decisions = scratch.result((long) Decision.SIZE * keys.size());
        int status = Library.ratelimit_check_many(used.address, written, keys.size(), cost, nowMs, decisions);
        Reference.reachabilityFence(used);
        RateLimitException.check(status, cost, nowMs);
        return IntStream.range(0, keys.size())
                .mapToObj(index -> scratch.getDecision(index * Decision.SIZE))
                .toList();
    }

    /** Returns the decision that {@link #check(String, long)} would return, and takes no permits. */
    public Decision peek(String key, long cost) {
        return peek(Key.of(key), cost);
    }

    /** Returns the decision that {@link #check(Key, long)} would return, and takes no permits. */
    public Decision peek(Key key, long cost) {
        return open().decide(Library::ratelimit_peek, key, cost, now());
    }

    /** Returns the largest cost that the key could take now. */
    public long remaining(String key) {
        return remaining(Key.of(key));
    }

    /** Returns the largest cost that the key could take now. */
    public long remaining(Key key) {
        NativeLimiter used = open();
        long nowMs = now();
        Scratch scratch = Scratch.begin();
        long written = key.write(scratch);
        int status = Library.ratelimit_remaining(used.address, written, nowMs, scratch.result(4));
        Reference.reachabilityFence(used);
        RateLimitException.check(status, nowMs);
        return Integer.toUnsignedLong(scratch.getInt(0));
    }

    /** Returns the permits of an allowed decision to the key, as long as its window has not ended. Returns how many. */
    public long refund(String key, Decision decision) {
        return refund(Key.of(key), decision);
    }

    /** Returns the permits of an allowed decision to the key, as long as its window has not ended. Returns how many. */
    public long refund(Key key, Decision decision) {
        return open().release(Library::ratelimit_refund, key, decision, now());
    }

    /**
     * Gives back the permits of a request that a later limit has refused, and returns how many. It settles to 0, or
     * refunds if the store cannot settle. It is for middlewares of your own.
     */
    public long undo(Key key, Decision decision) {
        return open().release(Library::ratelimit_undo, key, decision, now());
    }

    /**
     * Takes permits even if the key then has used more than its limit, for a cost that is known only afterwards. The
     * decision is allowed unless there is no room for the key or the limit is 0.
     */
    public Decision charge(String key, long cost) {
        return charge(Key.of(key), cost);
    }

    /** Does the same as {@link #charge(String, long)}. */
    public Decision charge(Key key, long cost) {
        return open().decide(Library::ratelimit_charge, key, cost, now());
    }

    /**
     * Corrects the estimate that a decision took to the true cost, which can be 0. Call it once for a decision. Returns
     * how many permits were taken, or below 0 given back. A window that has ended gets nothing back.
     */
    public long settle(String key, Decision decision, long cost) {
        return settle(Key.of(key), decision, cost);
    }

    /** Does the same as {@link #settle(String, Decision, long)}. */
    public long settle(Key key, Decision decision, long cost) {
        return open().settle(key, decision, cost, now());
    }

    /**
     * Denies all requests of a key for 1 ms to 366 days, rounded up to milliseconds. Its counts stay. Of several blocks
     * the latest end holds, and {@link #reset} ends them. Returns the decision of a {@link #peek} afterwards.
     */
    public Decision block(String key, Duration duration) {
        return block(Key.of(key), duration);
    }

    /** Does the same as {@link #block(String, Duration)}. */
    public Decision block(Key key, Duration duration) {
        long ms = duration.isNegative() ? -Wait.milliseconds(duration.negated()) : Wait.milliseconds(duration);
        return open().decide(Library::ratelimit_block, key, ms, now());
    }

    /**
     * Waits until the permits are taken. Calls for the same key get their permits in the order in which they came.
     *
     * <p>If they cannot be had within the timeout, it returns at once, with a decision that is not allowed:
     * {@link Decision#isTimedOut} returns true. The timeout is rounded up to milliseconds.
     *
     * @throws InterruptedException if the thread is interrupted; then nothing is taken
     */
    public Decision consume(String key, long cost, Duration timeout) throws InterruptedException {
        return consume(Key.of(key), cost, timeout);
    }

    /** Does the same as {@link #consume(String, long, Duration)}. */
    public Decision consume(Key key, long cost, Duration timeout) throws InterruptedException {
        return Wait.block(Wait.forKey(open(), key, cost, timeout));
    }

    /**
     * Waits like {@link #consume(String, long, Duration)}, but blocks no thread. To end the wait, cancel the result
     * or complete it, as {@code orTimeout} does; then nothing is taken. What follows the result may use the limiter. It
     * runs on one thread for all waits, so use functions such as {@code thenApplyAsync} for long work.
     */
    public CompletableFuture<Decision> consumeAsync(Key key, long cost, Duration timeout) {
        return Wait.start(Wait.forKey(open(), key, cost, timeout));
    }

    /** Forgets a key: its next request starts with the full limit. Returns whether the key was stored. */
    public boolean reset(String key) {
        return reset(Key.of(key));
    }

    /** Forgets a key: its next request starts with the full limit. Returns whether the key was stored. */
    public boolean reset(Key key) {
        NativeLimiter used = open();
        Scratch scratch = Scratch.begin();
        long written = key.write(scratch);
        int status = Library.ratelimit_reset(used.address, written, scratch.result(1));
        Reference.reachabilityFence(used);
        RateLimitException.check(status);
        return scratch.getByte(0) != 0;
    }

    /** Removes all keys whose limits are full again, and returns how many. You need not call it. */
    public long sweep() {
        NativeLimiter used = open();
        long nowMs = now();
        Scratch scratch = Scratch.begin();
        int status = Library.ratelimit_sweep(used.address, nowMs, scratch.result(8));
        Reference.reachabilityFence(used);
        RateLimitException.check(status, nowMs);
        return scratch.getLong(0);
    }

    /** Returns how many keys the limiter stores. This is not known with a server or a cluster. */
    public long size() {
        NativeLimiter used = open();
        Scratch scratch = Scratch.begin();
        int status = Library.ratelimit_len(used.address, scratch.result(8));
        Reference.reachabilityFence(used);
        RateLimitException.check(status);
        return scratch.getLong(0);
    }

    /** Returns how many decisions of each kind the limiter has made in this process. */
    public Stats stats() {
        NativeLimiter used = open();
        Scratch scratch = Scratch.begin();
        int status = Library.ratelimit_stats(used.address, scratch.result(32));
        Reference.reachabilityFence(used);
        RateLimitException.check(status);
        return new Stats(scratch.getLong(0), scratch.getLong(8), scratch.getLong(16), scratch.getLong(24));
    }

    /** Returns how many decisions the limiter has made without its store. */
    public DegradedStats degradedStats() {
        NativeLimiter used = open();
        Scratch scratch = Scratch.begin();
        long busy = scratch.result(16);
        int status = Library.ratelimit_degraded_stats(used.address, busy, busy + 8);
        Reference.reachabilityFence(used);
        RateLimitException.check(status);
        return new DegradedStats(scratch.getLong(0), scratch.getLong(8));
    }

    /**
     * Waits until a write to the store has worked. Use it at start and in health checks.
     *
     * @throws RateLimitException after the timeout, with the store and the cause in its message
     */
    public void ready(Duration timeout) {
        NativeLimiter used = open();
        int status = Library.ratelimit_ready(used.address, Wait.milliseconds(timeout));
        Reference.reachabilityFence(used);
        RateLimitException.check(status);
    }

    /**
     * Gives the counts of this process to the others, in every cluster that {@link LimiterBuilder#store} has joined.
     * Call it before the program ends. Returns whether that worked within the timeout.
     */
    public static boolean leaveClusters(Duration timeout) {
        Scratch scratch = Scratch.begin();
        RateLimitException.check(Library.ratelimit_cluster_leave_all(Wait.milliseconds(timeout), scratch.result(1)));
        return scratch.getByte(0) != 0;
    }

    /** Forgets all keys. */
    public void clear() {
        NativeLimiter used = open();
        int status = Library.ratelimit_clear(used.address);
        Reference.reachabilityFence(used);
        RateLimitException.check(status);
    }

    /**
     * Returns the state of all keys as bytes, for {@link #restore} after a restart. Every later version can restore
     * them, in any language. They contain keys, so protect them. A shared limiter needs no {@code save}, because its
     * file or server has the state.
     */
    public byte[] save() {
        return open().save();
    }

    /**
     * Forgets all keys and loads those that {@link #save} has written, here or in another language.
     *
     * @throws RateLimitException if the bytes are damaged; then the limiter is unchanged
     */
    public Restored restore(byte[] saved) {
        NativeLimiter used = open();
        long nowMs = now();
        Scratch scratch = Scratch.begin();
        long bytes = scratch.put(saved);
        int status = Library.ratelimit_restore(used.address, bytes, saved.length, nowMs, scratch.result(16));
        Reference.reachabilityFence(used);
        RateLimitException.check(status, nowMs);
        return new Restored(scratch.getLong(0), scratch.getLong(8));
    }

    /**
     * Ends the use of the limiter. Calls of {@link #consume} that wait throw an {@link IllegalStateException}, and all
     * others are finished. The memory is freed at a later garbage collection. A limiter that nothing refers to needs no
     * {@code close}. A view ends with its original; its own {@code close} does nothing.
     */
    @Override
    public void close() {
        NativeLimiter used = open;
        if (used != null && original == this) {
            open = null;
            Library.ratelimit_close(used.address);
            Reference.reachabilityFence(used);
        }
    }

    NativeLimiter open() {
        NativeLimiter used = open;
        if (used == null || original.open == null) {
            throw closed();
        }
        return used;
    }

    static IllegalStateException closed() {
        return new IllegalStateException(Library.ratelimit_status_text(Library.CLOSED));
    }

    long now() {
        if (clock == null) {
            return Library.NOW;
        }
        long nowMs = clock.millis();
        // Out of range too, and not the number that means the limiter's own clock.
        return nowMs == Library.NOW ? Library.NOW - 1 : nowMs;
    }
}
