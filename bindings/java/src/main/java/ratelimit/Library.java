package ratelimit;

import com.sun.jna.Callback;
import com.sun.jna.CallbackThreadInitializer;
import com.sun.jna.Native;
import com.sun.jna.NativeLibrary;
import com.sun.jna.Pointer;
import java.io.IOException;
import java.util.Map;

/**
 * The functions of the C library, with the names of ratelimit.h. Pointers, sizes and unsigned numbers are passed as
 * {@code long}, because that is the fastest way through JNA.
 */
final class Library {
    private static final int ABI_VERSION = 0;

    static final long NOW = -1;
    static final long NO_OFFSET = -1;
    static final int NULL_POINTER = 100;
    static final int BUFFER_TOO_SMALL = 104;
    static final int CLOSED = 12;
    static final int TOO_MANY_WAITERS = 13;

    private Library() {}

    static {
        if (Native.SIZE_T_SIZE != 8 || Native.POINTER_SIZE != 8) {
            throw new UnsatisfiedLinkError("ratelimit needs a 64-bit system");
        }
        Map<String, Object> options = Map.of(
                com.sun.jna.Library.OPTION_CLASSLOADER, Library.class.getClassLoader(),
                com.sun.jna.Library.OPTION_STRING_ENCODING, "UTF-8");
        Native.register(Library.class, NativeLibrary.getInstance(find(), options));
        int version = ratelimit_abi_version();
        if (version != ABI_VERSION) {
            throw new UnsatisfiedLinkError(
                    "the installed library has the ABI version " + version + ", must be " + ABI_VERSION);
        }
    }

    /** Returns the library in the jar. If the jar has none for this platform, it is the installed one. */
    private static String find() {
        try {
            return Native.extractFromResourcePath("ratelimit", Library.class.getClassLoader()).getAbsolutePath();
        } catch (IOException missing) {
            return "ratelimit";
        }
    }

    /**
     * Keeps the native threads that run this callback attached to the JVM. Otherwise each call creates a Java thread.
     */
    static <T extends Callback> T attached(T function, String threadName) {
        Native.setCallbackThreadInitializer(function, new CallbackThreadInitializer(true, false, threadName));
        return function;
    }

    /** Receives warnings. */
    interface Warning extends Callback {
        void call(Pointer context, int warning, Pointer message);
    }

    /** Returns the time of a limiter. */
    interface Clock extends Callback {
        long call(Pointer context);
    }

    /** Receives the result of a wait. The decision is null after an error. */
    interface Done extends Callback {
        void call(Pointer context, int status, Pointer decision);
    }

    /** Receives the result of a wait for several limiters. */
    interface AllDone extends Callback {
        void call(Pointer context, int status, Pointer decisions, long count, long index);
    }

    static native int ratelimit_new(long config, long limiter);

    static native int ratelimit_free(long limiter);

    static native int ratelimit_check(long limiter, long key, long cost, long nowMs, long decision);

    static native int ratelimit_check_many(
            long limiter, long keys, long count, long cost, long nowMs, long decisions);

    static native int ratelimit_peek(long limiter, long key, long cost, long nowMs, long decision);

    static native int ratelimit_remaining(long limiter, long key, long nowMs, long remaining);

    static native int ratelimit_refund(long limiter, long key, long decision, long nowMs, long refunded);

    static native int ratelimit_consume_or_start(
            long limiter, long key, long cost, long timeoutMs, Done done, long context, long decision, long ticket);

    static native int ratelimit_check_or_start(
            long limiter, long key, long cost, Done done, long context, long decision, long ticket);

    static native int ratelimit_with_policies(long limiter, long policies, long count, long view);

    static native int ratelimit_charge(long limiter, long key, long cost, long nowMs, long decision);

    static native int ratelimit_settle(long limiter, long key, long decision, long cost, long nowMs, long change);

    static native int ratelimit_settle_or_start(
            long limiter, long key, long decision, long cost, Done done, long context, long ticket);

    static native int ratelimit_undo(long limiter, long key, long decision, long nowMs, long refunded);

    static native int ratelimit_shares_counters(long limiter, long other, long areShared);

    static native int ratelimit_block(long limiter, long key, long ms, long nowMs, long decision);

    static native int ratelimit_usage(long limiter, long key, long nowMs, long usage, long capacity, long count);

    static native int ratelimit_check_all(long requests, long count, long nowMs, long decisions, long index);

    static native int ratelimit_consume_all_or_start(
            long requests,
            long count,
            long timeoutMs,
            AllDone done,
            long context,
            long decisions,
            long index,
            long ticket);

    static native int ratelimit_consume_cancel(long ticket, long cancelled);

    static native int ratelimit_close(long limiter);

    static native int ratelimit_reset(long limiter, long key, long hadRow);

    static native int ratelimit_sweep(long limiter, long nowMs, long removed);

    static native int ratelimit_len(long limiter, long length);

    static native int ratelimit_caps_keys(long limiter, long hasCap);

    static native int ratelimit_stats(long limiter, long stats);

    static native int ratelimit_degraded_stats(long limiter, long busy, long failed);

    static native int ratelimit_ready(long limiter, long timeoutMs);

    static native int ratelimit_on_warning(Warning function, long context);

    static native String ratelimit_throttle_warning(byte[] message);

    static native int ratelimit_cluster_leave_all(long deadlineMs, long inOrder);

    static native int ratelimit_clear(long limiter);

    static native int ratelimit_save(long limiter, long buffer, long capacity, long length);

    static native int ratelimit_restore(long limiter, long bytes, long length, long nowMs, long restored);

    static native int ratelimit_policies_from_text(
            long text, long length, long policies, long capacity, long count);

    static native int ratelimit_policies_to_text(
            long policies, long count, long buffer, long capacity, long length);

    static native String ratelimit_policy_period(long policy);

    static native String ratelimit_policy_step(long policy);

    static native int ratelimit_key_join(long parts, long count, long buffer, long capacity, long length);

    static native byte ratelimit_is_blocked(long decision);

    static native byte ratelimit_is_degraded(long decision);

    static native int ratelimit_decided_by(long decision);

    static native byte ratelimit_is_timed_out(long decision);

    static native int ratelimit_http_client(
            long options,
            long peer,
            long lines,
            long lineCount,
            long buffer,
            long capacity,
            long length,
            long untrustedField);

    static native int ratelimit_http_header_key(
            long lines, long lineCount, long buffer, long capacity, long length);

    static native int ratelimit_http_refusal(
            long limit,
            long accept,
            long acceptCount,
            long status,
            long contentType,
            long buffer,
            long capacity,
            long length);

    static native int ratelimit_http_refunds(long ranges, long count, int status, long refunds);

    static native int ratelimit_http_respond(
            long limits,
            long count,
            long accept,
            long acceptCount,
            long buffer,
            long capacity,
            long length,
            long response);

    static native String ratelimit_last_error_message();

    static native String ratelimit_last_error_field();

    static native long ratelimit_last_error_offset();

    static native String ratelimit_status_text(int status);

    static native int ratelimit_abi_version();
}
