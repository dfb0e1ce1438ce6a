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

    private NativeLimiter(long address, List<Callback> functions) {
        this.address = address;
        this.functions = functions;
        CLEANER.register(this, new Free(address, functions));
    }

    static NativeLimiter of(LimiterBuilder settings) {
        List<Callback> functions = settings.functions();
        return new NativeLimiter(settings.make(functions), functions);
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
        return new NativeLimiter(scratch.getLong(0), functions);
    }

    Decision decide(OnKey function, Key key, long number, long nowMs) {
        Scratch scratch = Scratch.begin();
        int status = function.call(address, key.write(scratch), number, nowMs, scratch.result(Decision.SIZE));
        Reference.reachabilityFence(this);
        RateLimitException.check(status, number, nowMs);
        return scratch.getDecision(0);
    }

    long release(OnKey function, Key key, Decision decision, long nowMs) {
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

    long settle(Key key, Decision decision, long cost, long nowMs) {
        Scratch scratch = Scratch.begin();
        int status = Library.ratelimit_settle(
                address, key.write(scratch), decision.write(scratch), cost, nowMs, scratch.result(8));
        Reference.reachabilityFence(this);
        RateLimitException.check(status, cost, nowMs);
        return scratch.getLong(0);
    }

    List<Usage> usage(Key key, long nowMs) {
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
