package ratelimit;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;

/** A Redis server behind a proxy that can hold its replies back, for tests of virtual threads on one carrier. */
public final class HeldRedis {
    /** The property that test_java.py sets to 1 for these tests, on JDK 21. */
    public static final String CARRIERS = "jdk.virtualThreadScheduler.maxPoolSize";

    /** Only ends a test that would hang. It is shorter than the deadline, which would free a pinned carrier. */
    public static final long TIMEOUT_SECONDS = 30;

    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"));
    private final Path socket;
    private final Process server;

    private volatile CompletableFuture<Void> released = CompletableFuture.completedFuture(null);
    private volatile CompletableFuture<Void> replied = new CompletableFuture<>();

    public HeldRedis(Path directory) throws IOException {
        socket = directory.resolve("redis.sock");
        server = new ProcessBuilder("redis-server", "--port", "0", "--unixsocket", socket.toString(), "--save", "")
                .directory(directory.toFile())
                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                .start();
        threads.submit(this::accept);
    }

    /** Returns an executor of virtual threads. The tests are compiled for Java 17. */
    public static Executor virtualThreads() throws ReflectiveOperationException {
        return (Executor) Executors.class.getMethod("newVirtualThreadPerTaskExecutor").invoke(null);
    }

    public static <T> Future<T> onVirtualThread(Callable<T> call) throws ReflectiveOperationException {
        FutureTask<T> task = new FutureTask<>(call);
        virtualThreads().execute(task);
        return task;
    }

    public static <T> T result(Future<T> future) throws Exception {
        return future.get(TIMEOUT_SECONDS, TimeUnit.SECONDS);
    }

    public String url() {
        return "redis://127.0.0.1:" + listener.getLocalPort();
    }

    /** Returns a builder for a limiter with counters of its own. */
    public LimiterBuilder builder(String policies) {
        return Stores.withLongDeadline(policies).store(url(), UUID.randomUUID().toString());
    }

    /** Returns a limiter that is connected, and whose script is loaded. */
    public static Limiter connected(LimiterBuilder builder) {
        Limiter limiter = builder.build();
        limiter.ready(Duration.ofSeconds(TIMEOUT_SECONDS));
        limiter.check("warm");
        return limiter;
    }

    /** Holds all replies back from now on. */
    public void hold() {
        released = new CompletableFuture<>();
    }

    /** Waits until a reply is held back, and asserts that the only carrier is free to run another virtual thread. */
    public void assertCarrierIsFree() throws Exception {
        result(replied);
        assertTrue(result(onVirtualThread(() -> true)));
    }

    public void release() {
        released.complete(null);
        replied = new CompletableFuture<>();
    }

    public void stop() throws Exception {
        release();
        listener.close();
        server.destroy();
        server.waitFor();
        threads.shutdownNow();
    }

    private Void accept() throws IOException {
        while (true) {
            Socket client = listener.accept();
            client.setTcpNoDelay(true);
            try {
                SocketChannel redis = SocketChannel.open(UnixDomainSocketAddress.of(socket));
                threads.submit(() -> forwardRequests(client, redis));
                threads.submit(() -> forwardReplies(redis, client));
            } catch (IOException starting) {
                // Limiter.ready connects again.
                client.close();
            }
        }
    }

    private static Void forwardRequests(Socket client, SocketChannel redis) throws IOException {
        try (redis) {
            InputStream requests = client.getInputStream();
            byte[] bytes = new byte[4096];
            for (int length = requests.read(bytes); length >= 0; length = requests.read(bytes)) {
                redis.write(ByteBuffer.wrap(bytes, 0, length));
            }
        }
        return null;
    }

    private Void forwardReplies(SocketChannel redis, Socket client) throws IOException {
        try (client) {
            ByteBuffer bytes = ByteBuffer.allocate(4096);
            while (redis.read(bytes.clear()) >= 0) {
                // In this order, so that a concurrent release cannot make this reply count for the next hold.
                CompletableFuture<Void> signal = replied;
                CompletableFuture<Void> gate = released;
                if (!gate.isDone()) {
                    signal.complete(null);
                    gate.join();
                }
                client.getOutputStream().write(bytes.array(), 0, bytes.position());
            }
        }
        return null;
    }
}
