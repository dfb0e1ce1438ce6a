package ratelimit;

import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;

/** Recognizes virtual threads, in code that is compiled for Java 17. */
final class VirtualThreads {
    /** Null before Java 19. The JIT compiler inlines a constant handle, so it costs no more than a direct call. */
    private static final MethodHandle IS_VIRTUAL = findIsVirtual();

    private VirtualThreads() {}

    private static MethodHandle findIsVirtual() {
        MethodType type = MethodType.methodType(boolean.class);
        try {
            return MethodHandles.publicLookup().findVirtual(Thread.class, "isVirtual", type);
        } catch (ReflectiveOperationException missing) {
            return null;
        }
    }

    /** Returns whether the current thread is virtual. */
    static boolean isCurrent() {
        if (IS_VIRTUAL == null) {
            return false;
        }
        try {
            return (boolean) IS_VIRTUAL.invokeExact(Thread.currentThread());
        } catch (RuntimeException | Error error) {
            throw error;
        } catch (Throwable checked) {
            throw new AssertionError("Thread.isVirtual throws no checked exception", checked);
        }
    }
}
