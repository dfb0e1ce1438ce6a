package ratelimit;

import com.sun.jna.Callback;
import java.lang.ref.Cleaner;
import java.lang.ref.Reference;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.LongStream;

/** Owns a C limiter. It is freed once this object is unreachable, so never during a call. */
final class NativeLimiter {
    private static final Cleaner CLEANER = Cleaner.create();

    final long address;
    private final List<Callback> functions;
    private final boolean hasNetworkStore;

    /** Frees a limiter, and keeps its callbacks reachable until then. */
    private record Free(long address, List<Callback> functions) implements Runnable {
        @Override
        public void run() {
            Library.ratelimit_free(address);
            Reference.reachabilityFence(functions);
        }
    }

    /** A C function that operates on one key. */
    interface OnKey {
        int call(long limiter, long key, long argument, long nowMs, long result);
    }

    private NativeLimiter(long address, List<Callback> functions, boolean hasNetworkStore) {
        this.address = address;
        this.functions = functions;
        this.hasNetworkStore = hasNetworkStore;
        CLEANER.register(this, new Free(address, functions));
    }

    static NativeLimiter of(LimiterBuilder settings) {
        List<Callback> functions = settings.functions();
        return new NativeLimiter(settings.make(functions), functions, settings.hasNetworkStore());
    }

    NativeLimiter view(List<Policy> policies) {
        Scratch scratch = Scratch.begin();
        long written = Policy.write(scratch, policies);
        int status = Library.ratelimit_with_policies(address, written, policies.size(), scratch.result(8));
        Reference.reachabilityFence(this);
        if (status != 0) {
            LongStream numbers = policies.stream().map(Policy::numbers).flatMapToLong(LongStream::of);
            throw RateLimitException.last(status, numbers.toArray());
        }
        return new NativeLimiter(scratch.getLong(0), functions, hasNetworkStore);
    }

    /**
     * Returns whether a blocking C function would pin a virtual thread to its carrier for a round trip. The thread must
     * then wait in Java. On a thread of {@link BlockingCalls} this is false, so a method can call itself there.
     */
    boolean wouldPin() {
        return hasNetworkStore && VirtualThreads.isCurrent();
    }

    Decision check(Key key, long cost, long nowMs) {
        // The asynchronous function has no parameter for the time.
        if (wouldPin() && nowMs == Library.NOW) {
            return Wait.uninterruptibly(Wait.startInternal(Wait.forCheck(this, key, cost)));
        }
        return decide(Library::ratelimit_check, key, cost, nowMs);
    }

    List<Decision> checkMany(List<Key> keys, long cost, long nowMs) {
        if (wouldPin()) {
            return BlockingCalls.run(() -> checkMany(keys, cost, nowMs));
        }
        Scratch scratch = Scratch.begin();
        long written = Key.writeAll(scratch, keys);
        long decisions = scratch.result((long) Decision.SIZE * keys.size());
        int status = Library.ratelimit_check_many(address, written, keys.size(), cost, nowMs, decisions);
        Reference.reachabilityFence(this);
        RateLimitException.check(status, cost, nowMs);
        return IntStream.range(0, keys.size())
                .mapToObj(index -> scratch.getDecision(index * Decision.SIZE))
                .toList();
    }

    Decision decide(OnKey function, Key key, long number, long nowMs) {
        if (wouldPin()) {
            return BlockingCalls.run(() -> decide(function, key, number, nowMs));
        }
        Scratch scratch = Scratch.begin();
        int status = function.call(address, key.write(scratch), number, nowMs, scratch.result(Decision.SIZE));
        Reference.reachabilityFence(this);
        RateLimitException.check(status, number, nowMs);
        return scratch.getDecision(0);
    }

    long release(OnKey function, Key key, Decision decision, long nowMs) {
        if (wouldPin()) {
            return BlockingCalls.run(() -> release(function, key, decision, nowMs));
        }
        Scratch scratch = Scratch.begin();
        int status = function.call(address, key.write(scratch), decision.write(scratch), nowMs, scratch.result(4));
        Reference.reachabilityFence(this);
        RateLimitException.check(status, nowMs);
        return Integer.toUnsignedLong(scratch.getInt(0));
    }

    boolean sharesCounters(NativeLimiter other) {
        Scratch scratch = Scratch.begin();
        int status = Library.ratelimit_shares_counters(address, other.address, scratch.result(1));
        Reference.reachabilityFence(this);
        Reference.reachabilityFence(other);
        RateLimitException.check(status);
        return scratch.getByte(0) != 0;
    }

    boolean capsKeys() {
        Scratch scratch = Scratch.begin();
        int status = Library.ratelimit_caps_keys(address, scratch.result(1));
        Reference.reachabilityFence(this);
        RateLimitException.check(status);
        return scratch.getByte(0) != 0;
    }

    long settle(Key key, Decision decision, long cost, long nowMs) {
        if (wouldPin()) {
            return BlockingCalls.run(() -> settle(key, decision, cost, nowMs));
        }
        Scratch scratch = Scratch.begin();
        int status = Library.ratelimit_settle(
                address, key.write(scratch), decision.write(scratch), cost, nowMs, scratch.result(8));
        Reference.reachabilityFence(this);
        RateLimitException.check(status, cost, nowMs);
        return scratch.getLong(0);
    }

    List<Usage> usage(Key key, long nowMs) {
        if (wouldPin()) {
            return BlockingCalls.run(() -> usage(key, nowMs));
        }
        Scratch scratch = Scratch.begin();
        long written = key.write(scratch);
        long count = scratch.result(8 + Policy.MAX_COUNT * Usage.SIZE);
        int status = Library.ratelimit_usage(address, written, nowMs, count + 8, Policy.MAX_COUNT, count);
        Reference.reachabilityFence(this);
        RateLimitException.check(status, nowMs);
        return IntStream.range(0, (int) scratch.getLong(0))
                .mapToObj(index -> Usage.read(scratch, 8 + index * Usage.SIZE))
                .toList();
    }

    long remaining(Key key, long nowMs) {
        if (wouldPin()) {
            return BlockingCalls.run(() -> remaining(key, nowMs));
        }
        Scratch scratch = Scratch.begin();
        int status = Library.ratelimit_remaining(address, key.write(scratch), nowMs, scratch.result(4));
        Reference.reachabilityFence(this);
        RateLimitException.check(status, nowMs);
        return Integer.toUnsignedLong(scratch.getInt(0));
    }

    boolean reset(Key key) {
        if (wouldPin()) {
            return BlockingCalls.run(() -> reset(key));
        }
        Scratch scratch = Scratch.begin();
        int status = Library.ratelimit_reset(address, key.write(scratch), scratch.result(1));
        Reference.reachabilityFence(this);
        RateLimitException.check(status);
        return scratch.getByte(0) != 0;
    }

    void ready(long timeoutMs) {
        if (wouldPin()) {
            BlockingCalls.execute(() -> ready(timeoutMs));
            return;
        }
        int status = Library.ratelimit_ready(address, timeoutMs);
        Reference.reachabilityFence(this);
        RateLimitException.check(status);
    }

    void clear() {
        if (wouldPin()) {
            BlockingCalls.execute(this::clear);
            return;
        }
        int status = Library.ratelimit_clear(address);
        Reference.reachabilityFence(this);
        RateLimitException.check(status);
    }

    byte[] save() {
        try {
            while (true) {
                Scratch scratch = Scratch.begin();
                RateLimitException.check(Library.ratelimit_save(address, 0, 0, scratch.result(8)));
                // The state can grow between the two calls.
                long room = scratch.getLong(0) * 9 / 8;
                scratch = Scratch.begin();
                long length = scratch.result(8 + room);
                int status = Library.ratelimit_save(address, length + 8, room, length);
                if (status != Library.BUFFER_TOO_SMALL) {
                    RateLimitException.check(status);
                    return scratch.getBytes(8, (int) scratch.getLong(0));
                }
            }
        } finally {
            Reference.reachabilityFence(this);
        }
    }
}
