package ratelimit.web;

import java.lang.reflect.Method;
import ratelimit.Limiter;
import ratelimit.LimiterClosedException;
import ratelimit.RateLimitException;

/**
 * Moves a refund off a virtual thread that holds a monitor. Before Java 24, that thread would stay pinned to its
 * carrier until a network store replied.
 */
final class RefundHandoff {
    // Found by reflection, because this code is compiled for Java 17. Both are null there.
    private static final Method IS_VIRTUAL = findThreadMethod("isVirtual");
    private static final Method START_VIRTUAL_THREAD = findThreadMethod("startVirtualThread", Runnable.class);

    private final Limiter limiter;
    /** Null until first needed, so that a server with platform threads never queries the limiter for it. */
    private volatile Boolean hasLocalStore;

    RefundHandoff(Limiter limiter) {
        this.limiter = limiter;
    }

    /** Returns whether the current thread is virtual, and a refund to this view may wait for a network store. */
    boolean isNeeded(Limiter view) {
        if (IS_VIRTUAL == null || !(boolean) invoke(IS_VIRTUAL, Thread.currentThread())) {
            return false;
        }
        if (view != limiter && !sharesCounters(view)) {
            // The store of another limiter is unknown, and isLocal is too slow to call for each request.
            return true;
        }
        if (hasLocalStore == null) {
            hasLocalStore = isLocal(limiter);
        }
        return !hasLocalStore;
    }

    /** Runs the refund on a new virtual thread, which holds no monitor. */
    static void start(Runnable refund) {
        invoke(START_VIRTUAL_THREAD, null, refund);
    }

    private boolean sharesCounters(Limiter view) {
        try {
            return view.sharesCounters(limiter);
        } catch (LimiterClosedException closed) {
            // The view may belong to another limiter, which is still open.
            return false;
        }
    }

    /**
     * Only a limiter in memory or in a file reports its size, after completing any sweep in progress. Any other throws,
     * without a round trip.
     */
    private static boolean isLocal(Limiter limiter) {
        try {
            limiter.size();
            return true;
        } catch (RateLimitException unsupported) {
            return false;
        }
    }

    private static Method findThreadMethod(String name, Class<?>... parameters) {
        try {
            return Thread.class.getMethod(name, parameters);
        } catch (NoSuchMethodException missing) {
            return null;
        }
    }

    private static Object invoke(Method method, Thread thread, Object... arguments) {
        try {
            return method.invoke(thread, arguments);
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException("Thread." + method.getName() + " failed", error);
        }
    }
}
