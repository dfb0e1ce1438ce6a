package ratelimit;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/** Runs blocking C functions on platform threads, on behalf of virtual threads. */
final class BlockingCalls {
    /** The JDK's default cap on carrier threads, which it adds for its own blocking calls. Further calls queue. */
    private static final int MAX_THREADS = 256;

    private static final long IDLE_SECONDS = 10;
    private static final Executor POOL = newPool();

    private BlockingCalls() {}

    private static Executor newPool() {
        ThreadPoolExecutor pool = new ThreadPoolExecutor(
                MAX_THREADS,
                MAX_THREADS,
                IDLE_SECONDS,
                TimeUnit.SECONDS,
                new LinkedBlockingQueue<>(),
                BlockingCalls::newThread);
        pool.allowCoreThreadTimeOut(true);
        return pool;
    }

    private static Thread newThread(Runnable work) {
        // The thread outlives the request that starts it, so it must not inherit that request's thread-local values.
        Thread thread = new Thread(null, work, "ratelimit-calls", 0, false);
        thread.setDaemon(true);
        return thread;
    }

    /** Waits for the call as {@link Wait#uninterruptibly} does. */
    static <T> T run(Supplier<T> call) {
        return Wait.uninterruptibly(CompletableFuture.supplyAsync(call, POOL));
    }

    /** Like {@link #run}, for a call without a result. */
    static void execute(Runnable call) {
        Wait.uninterruptibly(CompletableFuture.runAsync(call, POOL));
    }
}
