package ratelimit;

import java.lang.ref.Reference;
import java.time.Clock;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * A rate limiter that grants each key a limited number of permits. It is thread-safe: create it once, at startup, and
 * share it.
 *
 * <pre>{@code
 * Limiter limiter = new Limiter("5/second; 1000/day");
 * Decision decision = limiter.check("203.0.113.7");
 * if (!decision.isAllowed()) {
 *     System.out.println("try again in " + decision.retryAfterMs() + " ms");
 * }
 * }</pre>
 *
 * Methods throw a {@link RateLimitException} for an invalid argument, and a {@link LimiterClosedException} after
 * {@link #close}. A denied request is a {@link Decision}, not an exception.
 *
 * <p>A virtual thread releases its carrier while it waits for a network store. On a virtual thread,
 * {@code check}, {@code consume}, {@code consumeAll} and the servlet filter's {@code settle} need no other thread.
 * Other operations, such as {@code checkAll} and {@code refund}, run on a shared pool of up to 256 platform threads,
 * and queue beyond that. So do the servlet filter's refunds, resets and rollbacks. Before Java 24, a call inside
 * {@code synchronized} pins the carrier.
 *
 * <p>On any thread, an interrupt cancels only {@link #consume} and {@link Limiters#consumeAll}. Other calls complete,
 * and the thread keeps its interrupt status.
 */
public final class Limiter implements AutoCloseable {
    private final List<Policy> policies;
    private final Clock clock;
    private final boolean capsKeys;
    private final boolean hasLockout;
    /** This limiter, unless it is a view. */
    private final Limiter original;

    private volatile NativeLimiter open;

    /**
     * Creates an in-memory limiter from a policy string, such as {@code "100/minute"} or {@code "sliding 30/10s"}.
     *
     * @throws RateLimitException if the policy string is invalid
     */
    public Limiter(String limits) {
        this(builder(limits));
    }

    Limiter(LimiterBuilder settings) {
        policies = settings.policies;
        clock = settings.clock;
        hasLockout = settings.hasLockout;
        original = this;
        open = NativeLimiter.of(settings);
        capsKeys = open.capsKeys();
    }

    private Limiter(Limiter original, List<Policy> policies) {
        this.policies = policies;
        this.original = original;
        clock = original.clock;
        capsKeys = original.capsKeys;
        hasLockout = original.hasLockout;
        open = original.open().view(policies);
    }

    /** Returns a builder for a limiter with options or a store, from a policy string such as {@code "100/minute"}. */
    public static LimiterBuilder builder(String limits) {
        return new LimiterBuilder(Policy.parse(limits));
    }

    /** Returns a builder for a limiter with one to four policies. A request is allowed only if all of them allow it. */
    public static LimiterBuilder builder(List<Policy> policies) {
        return new LimiterBuilder(List.copyOf(policies));
    }

    /** Returns the limiter's policies. */
    public List<Policy> policies() {
        return policies;
    }

    /** Returns whether {@link LimiterBuilder#maxIdentities} applies, as in memory, a file store and a cluster. */
    public boolean capsKeys() {
        return capsKeys;
    }

    /**
     * Returns whether a denied check blocks its key.
     *
     * @hidden public only for the package {@code ratelimit.web}
     */
    public boolean hasLockout() {
        return hasLockout;
    }

    /**
     * Checks a key as {@link #check(Key, long)} does, but a denial starts no lockout.
     *
     * @hidden public only for the package {@code ratelimit.web}
     */
    public Decision checkWithoutLockout(Key key, long cost) {
        if (!hasLockout) {
            return check(key, cost);
        }
        return Wait.uninterruptibly(Wait.startInternal(Wait.forKey(open(), key, cost, Duration.ZERO)));
    }

    /**
     * Settles a decision, or charges the cost if the decision is null. Unlike {@code settle} and {@code charge}, it has
     * no result, and so needs no other thread on a virtual thread.
     *
     * @hidden public only for the package {@code ratelimit.web}
     */
    public void settleOrCharge(Key key, Decision decision, long cost) {
        NativeLimiter used = open();
        // The asynchronous function has no parameter for the time.
        if (used.wouldPin() && clock == null) {
            Wait.uninterruptibly(Wait.startInternal(Wait.forSettle(used, key, decision, cost)));
        } else if (decision == null) {
            charge(key, cost);
        } else {
            settle(key, decision, cost);
        }
    }

    /**
     * Returns a view: a limiter that applies other limits, such as those of a customer's plan, to the same counters. It
     * shares this limiter's options, waiting calls and statistics. Creating a view does not query the store, so you can
     * create one per request.
     *
     * <p>A token bucket can have another capacity, and any rate that is at least the limiter's and a whole number of
     * permits per the limiter's period. Used permits stay used, and refill at the rate of the view that you call. Use
     * one rate per key at a time: a call through a faster view refills the key for all views. In a cluster, a bucket
     * cannot change.
     *
     * @param limits a policy string with the same algorithms and windows, in the same order. The limit of a window can
     *     be higher, lower or 0
     */
    public Limiter withLimits(String limits) {
        return withLimits(Policy.parse(limits));
    }

    /**
     * Returns a view: a limiter that applies these policies to the same counters. They must have the same algorithms
     * and windows, in the same order. See {@link #withLimits(String)}.
     */
    public Limiter withLimits(List<Policy> policies) {
        return new Limiter(original, List.copyOf(policies));
    }

    /** Takes one permit of the key if one is available. */
    public Decision check(String key) {
        return check(Key.of(key), 1);
    }

    /** Takes {@code cost} permits of the key, or none if there are not enough. */
    public Decision check(String key, long cost) {
        return check(Key.of(key), cost);
    }

    /** Takes {@code cost} permits of the key, or none if there are not enough. */
    public Decision check(Key key, long cost) {
        return open().check(key, cost, now());
    }

    /** Takes one permit of the key if one is available, and returns whether it did. */
    public boolean allow(String key) {
        return check(key).isAllowed();
    }

    /** Checks each key in order, at the same cost. One native call serves all keys, so it is faster than a loop. */
    public List<Decision> checkMany(List<Key> keys, long cost) {
        return open().checkMany(keys, cost, now());
    }

    /** Returns the decision that a check would make for {@code cost} permits, without taking any. */
    public Decision peek(String key, long cost) {
        return peek(Key.of(key), cost);
    }

    /** Returns the decision that a check would make for {@code cost} permits, without taking any. */
    public Decision peek(Key key, long cost) {
        return open().decide(Library::ratelimit_peek, key, cost, now());
    }

    /** Returns the largest cost that a check of the key would allow now. */
    public long remaining(String key) {
        return remaining(Key.of(key));
    }

    /** Returns the largest cost that a check of the key would allow now. */
    public long remaining(Key key) {
        return open().remaining(key, now());
    }

    /**
     * Returns what a key has used of each policy, in order. It takes no permits and stores nothing.
     *
     * @throws RateLimitException if the store is busy or has failed, whatever {@link OnStoreError} says
     */
    public List<Usage> usage(String key) {
        return usage(Key.of(key));
    }

    /**
     * Returns what a key has used of each policy, in order. It takes no permits and stores nothing.
     *
     * @throws RateLimitException if the store is busy or has failed, whatever {@link OnStoreError} says
     */
    public List<Usage> usage(Key key) {
        return open().usage(key, now());
    }

    /** Releases the permits of an allowed decision, unless its window has ended. Returns the number released. */
    public long refund(String key, Decision decision) {
        return refund(Key.of(key), decision);
    }

    /** Releases the permits of an allowed decision, unless its window has ended. Returns the number released. */
    public long refund(Key key, Decision decision) {
        return open().release(Library::ratelimit_refund, key, decision, now());
    }

    /**
     * Rolls back an allowed decision after a later limit denied the request, and returns the number of permits
     * released. It settles to 0, or refunds if the store cannot settle. Use it to write your own middleware.
     */
    public long undo(Key key, Decision decision) {
        return open().release(Library::ratelimit_undo, key, decision, now());
    }

    /**
     * Returns whether both limiters share their counters: they are views of one limiter, or have the same store URL,
     * name and policies.
     */
    public boolean sharesCounters(Limiter other) {
        return open().sharesCounters(other.open());
    }

    /**
     * Records a cost that is known only afterwards, even if it takes the key over its limit. The decision is allowed
     * unless the limiter has no room for the key or the limit is 0.
     */
    public Decision charge(String key, long cost) {
        return charge(Key.of(key), cost);
    }

    /**
     * Records a cost that is known only afterwards, even if it takes the key over its limit. The decision is allowed
     * unless the limiter has no room for the key or the limit is 0.
     */
    public Decision charge(Key key, long cost) {
        return open().decide(Library::ratelimit_charge, key, cost, now());
    }

    /**
     * Corrects the estimated cost of a decision to the true cost, which can be 0. Call it once per decision. Returns
     * the adjustment, which is negative if permits were released. Nothing is released into a window that has ended.
     */
    public long settle(String key, Decision decision, long cost) {
        return settle(Key.of(key), decision, cost);
    }

    /**
     * Corrects the estimated cost of a decision to the true cost, which can be 0. Call it once per decision. Returns
     * the adjustment, which is negative if permits were released. Nothing is released into a window that has ended.
     */
    public long settle(Key key, Decision decision, long cost) {
        return open().settle(key, decision, cost, now());
    }

    /**
     * Denies every check of a key for 1 ms to 366 days, rounded up to milliseconds. The key's counters are kept. If
     * blocks overlap, the latest end applies, and {@link #reset} lifts them. Returns what {@link #peek} would return
     * afterwards.
     */
    public Decision block(String key, Duration duration) {
        return block(Key.of(key), duration);
    }

    /**
     * Denies every check of a key for 1 ms to 366 days, rounded up to milliseconds. The key's counters are kept. If
     * blocks overlap, the latest end applies, and {@link #reset} lifts them. Returns what {@link #peek} would return
     * afterwards.
     */
    public Decision block(Key key, Duration duration) {
        long ms = duration.isNegative() ? -Wait.milliseconds(duration.negated()) : Wait.milliseconds(duration);
        return open().decide(Library::ratelimit_block, key, ms, now());
    }

    /**
     * Blocks until {@code cost} permits are available, and takes them. Calls for the same key are served FIFO.
     * Waiting reserves no permits, so {@code check} can take them ahead of a waiting call.
     *
     * <p>If the wait would exceed the timeout, it returns immediately with a denial for which
     * {@link Decision#isTimedOut} is true. The timeout is rounded up to milliseconds.
     *
     * @throws InterruptedException if the thread is interrupted; no permits are taken
     */
    public Decision consume(String key, long cost, Duration timeout) throws InterruptedException {
        return consume(Key.of(key), cost, timeout);
    }

    /**
     * Blocks until {@code cost} permits are available, and takes them. Calls for the same key are served FIFO.
     * Waiting reserves no permits, so {@code check} can take them ahead of a waiting call.
     *
     * <p>If the wait would exceed the timeout, it returns immediately with a denial for which
     * {@link Decision#isTimedOut} is true. The timeout is rounded up to milliseconds.
     *
     * @throws InterruptedException if the thread is interrupted; no permits are taken
     */
    public Decision consume(Key key, long cost, Duration timeout) throws InterruptedException {
        return Wait.block(Wait.forKey(open(), key, cost, timeout));
    }

    /**
     * Waits for {@code cost} permits without blocking a thread. The future completes with an allowed decision, or with
     * a denial if the wait would exceed the timeout. Cancelling or completing it, as {@code orTimeout} does, cancels
     * the wait without taking permits. Cancelling a dependent future, as from {@code thenApply}, does not.
     *
     * <p>Dependent stages may use the limiter. They run on one thread that all waits share, so use methods such as
     * {@code thenApplyAsync} for slow work.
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
        return open().reset(key);
    }

    /** Removes all idle keys and returns how many. Calling it is optional: checks sweep incrementally. */
    public long sweep() {
        NativeLimiter used = open();
        long nowMs = now();
        Scratch scratch = Scratch.begin();
        int status = Library.ratelimit_sweep(used.address, nowMs, scratch.result(8));
        Reference.reachabilityFence(used);
        RateLimitException.check(status, nowMs);
        return scratch.getLong(0);
    }

    /** Returns the number of stored keys. A server or a cluster cannot report it, so the call then throws. */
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
     * Blocks until a write to the store succeeds. Use it at startup and in health checks.
     *
     * @throws RateLimitException after the timeout, with the store and the cause in its message
     */
    public void ready(Duration timeout) {
        open().ready(Wait.milliseconds(timeout));
    }

    /**
     * Hands this process's counters over to its peers, in every cluster that {@link LimiterBuilder#store} has joined.
     * Call it before the program exits. Returns whether the handover finished within the timeout.
     */
    public static boolean leaveClusters(Duration timeout) {
        Scratch scratch = Scratch.begin();
        RateLimitException.check(Library.ratelimit_cluster_leave_all(Wait.milliseconds(timeout), scratch.result(1)));
        return scratch.getByte(0) != 0;
    }

    /** Forgets all keys. */
    public void clear() {
        open().clear();
    }

    /**
     * Serializes the state of all keys, for {@link #restore} after a restart. Every later version can restore it, in
     * any language. The bytes contain the keys, so protect them. A limiter with a store needs no {@code save}: the
     * store keeps its state.
     */
    public byte[] save() {
        return open().save();
    }

    /**
     * Replaces all keys with those that {@link #save} wrote, in Java or in another language.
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
     * Shuts the limiter down. Waiting calls such as {@link #consume} throw a {@link LimiterClosedException}, and other
     * calls in flight complete. The garbage collector frees the memory later, so an unreferenced limiter needs no
     * {@code close}. Closing a limiter closes its views; {@code close} on a view does nothing.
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
            throw new LimiterClosedException();
        }
        return used;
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
