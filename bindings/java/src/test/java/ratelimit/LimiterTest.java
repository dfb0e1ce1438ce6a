package ratelimit;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.IntConsumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LimiterTest {
    private static final int THREADS = 8;

    static Clock stopped(long ms) {
        return Clock.fixed(Instant.ofEpochMilli(ms), ZoneOffset.UTC);
    }

    /** Runs a function in several threads at the same time. */
    private static void inThreads(IntConsumer run) throws Exception {
        ExecutorService threads = Executors.newFixedThreadPool(THREADS);
        try {
            List<Future<?>> all = new ArrayList<>();
            for (int i = 0; i < THREADS; i++) {
                int number = i;
                all.add(threads.submit(() -> run.accept(number)));
            }
            for (Future<?> one : all) {
                one.get();
            }
        } finally {
            threads.shutdown();
        }
    }

    @Test
    void threadsShareOneLimitToTheExactTotal() throws Exception {
        Limiter limiter = new Limiter("sliding 1000/hour");
        AtomicLong allowed = new AtomicLong();
        inThreads(thread -> {
            for (int i = 0; i < 500; i++) {
                if (limiter.allow("ada")) {
                    allowed.incrementAndGet();
                }
            }
        });
        assertEquals(1000, allowed.get());
        assertEquals(new Stats(1000, 3000, 0, 0), limiter.stats());
    }

    @Test
    void errorsNameTheNumberOfTheirOwnCall() throws Exception {
        Limiter limiter = new Limiter("1/day");
        inThreads(thread -> {
            for (int i = 0; i < 200; i++) {
                long cost = -thread;
                RateLimitException error =
                        assertThrows(RateLimitException.class, () -> limiter.check("ada", cost));
                assertEquals("cost is " + cost + ", must be from 1 to 4294967295", error.getMessage());
            }
        });
    }

    @Test
    void aLimiterCanBeClosedWhileOthersUseIt() throws Exception {
        for (int round = 0; round < 20; round++) {
            Limiter limiter = new Limiter("1000/hour");
            inThreads(thread -> {
                if (thread == 0) {
                    limiter.close();
                    System.gc();
                    return;
                }
                assertThrows(IllegalStateException.class, () -> {
                    while (true) {
                        limiter.check("ada");
                    }
                });
            });
        }
    }

    @Test
    void textAndItsBytesAreTheSameKey() {
        Limiter limiter = new Limiter("1/day");
        // The last one has half a character, which becomes U+FFFD in all languages.
        for (String text : List.of("ada", "", "Zoë", "名 \uD83D\uDE00", "x".repeat(10_000) + "ë", "a\uD83D")) {
            byte[] bytes = text.replace("a\uD83D", "a\uFFFD").getBytes(StandardCharsets.UTF_8);
            assertArrayEquals(bytes, Key.of(text).bytes());
            assertTrue(limiter.allow(text));
            assertFalse(limiter.check(Key.of(bytes), 1).isAllowed());
            assertTrue(limiter.check(Key.parts(text), 1).isAllowed());
        }
    }

    @Test
    void durationsAreExact() {
        Limiter limiter = Limiter.builder("bucket 10/minute").clock(stopped(0)).build();
        limiter.check("ada", 10);
        Decision denied = limiter.check("ada");
        assertEquals(Optional.of(Duration.ofSeconds(6)), denied.retryAfter());
        assertFalse(denied.isDegraded());
        assertEquals(Optional.empty(), limiter.peek("ada", 11).retryAfter());
        RateLimitException error =
                assertThrows(RateLimitException.class, () -> Policy.fixedWindow(1, Duration.ofNanos(1_500_000)));
        assertEquals("window_ms is 1500000 ns, must be whole milliseconds", error.getMessage());
        List<Policy> negative = List.of(Policy.fixedWindow(1, Duration.ofMillis(-5)));
        error = assertThrows(RateLimitException.class, () -> Limiter.builder(negative).build());
        assertTrue(error.getMessage().startsWith("window_ms is -5, must be "), error.getMessage());
    }

    @Test
    void manyKeysAreCheckedInOneCall() {
        Limiter limiter = new Limiter("sliding 1/day");
        List<Key> keys = List.of(Key.of("ada"), Key.parts("ada"), Key.of(""), Key.of("ada"));
        List<Boolean> allowed =
                limiter.checkMany(keys, 1).stream().map(Decision::isAllowed).toList();
        assertEquals(List.of(true, true, true, false), allowed);
        assertEquals(List.of(), limiter.checkMany(List.of(), 1));
    }

    @Test
    void aStateIsSavedWhileOthersChangeIt() throws Exception {
        Limiter limiter = new Limiter("sliding 5/day");
        inThreads(thread -> {
            for (int i = 0; i < 500; i++) {
                limiter.check("key " + thread + " " + i);
                if (i % 100 == 0) {
                    new Limiter("sliding 5/day").restore(limiter.save());
                }
            }
        });
        byte[] saved = limiter.save();
        assertEquals(new Restored(500 * THREADS, 0), new Limiter("sliding 5/day").restore(saved));
        saved[saved.length / 2]++;
        assertEquals(
                9, assertThrows(RateLimitException.class, () -> limiter.restore(saved)).code());
    }

    @Test
    void limitersWithTheSameFolderShareOneLimit(@TempDir Path folder) {
        LimiterBuilder builder = Stores.withLongDeadline("sliding 3/day").store("file://" + folder, "login");
        builder.onStoreError(OnStoreError.DENY);
        Limiter first = builder.build();
        Limiter second = builder.build();
        List<Boolean> allowed = new ArrayList<>();
        for (int i = 0; i < 3; i++) {
            allowed.add(first.allow("ada"));
            allowed.add(second.allow("ada"));
        }
        assertEquals(List.of(true, true, true, false, false, false), allowed);
        assertEquals(108, assertThrows(RateLimitException.class, first::save).code());
        Path missing = folder.resolve("missing/folder");
        LimiterBuilder wrong = Limiter.builder("3/day").store("file://" + missing, "login");
        assertEquals(109, assertThrows(RateLimitException.class, wrong::build).code());
    }

    @Test
    void aDecisionWithoutTheFileIsDegradedAndCausesAWarning(@TempDir Path folder) throws Exception {
        List<String> warnings = new ArrayList<>();
        AtomicReference<Limiter> made = new AtomicReference<>();
        Limiter limiter = Stores.withLongDeadline("sliding 10/day")
                .store("file://" + folder, "login")
                .onStoreError(OnStoreError.LOCAL)
                // The function can use the limiter.
                .onWarning(message -> warnings.add(made.get().remaining("ada") + " left: " + message))
                .build();
        made.set(limiter);
        assertFalse(limiter.check("ada").isDegraded());

        // The file says that it has more slots than it has, so no call can use it.
        try (Stream<Path> files = Files.list(folder).filter(path -> path.toString().endsWith(".limits"));
                FileChannel file = FileChannel.open(files.findFirst().orElseThrow(), StandardOpenOption.WRITE)) {
            file.write(ByteBuffer.wrap(new byte[] {-1, -1, -1, -1}), 324);
        }
        long began = System.nanoTime();
        Decision decision = limiter.check("ada");
        assertTrue(decision.isDegraded());
        assertEquals(9, decision.remaining());
        assertEquals(1, limiter.refund("ada", decision));
        // The warning can be repeated once a second.
        assertTrue(warnings.size() <= 1 + Duration.ofNanos(System.nanoTime() - began).toSeconds(), warnings.toString());
        assertTrue(warnings.get(0).contains("this process counts alone"), warnings.get(0));
    }

    private static boolean hasServer() {
        try {
            return new ProcessBuilder("redis-server", "--version").start().waitFor() == 0;
        } catch (IOException | InterruptedException missing) {
            return false;
        }
    }

    @Test
    void limitersWithTheSameServerShareOneLimit(@TempDir Path folder) throws Exception {
        assumeTrue(System.getenv("CI") != null || hasServer(), "NOT RUN: needs redis-server");
        int port = Ports.free();
        String[] command = {
            "redis-server", "--port", "" + port, "--bind", "127.0.0.1", "--save", "", "--dir", folder.toString()
        };
        Process server = new ProcessBuilder(command)
                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                .start();
        try {
            await(port);
            LimiterBuilder builder = Stores.withLongDeadline("sliding 3/day");
            builder.store("redis://127.0.0.1:" + port, "login");
            Limiter first = builder.build();
            Limiter second = builder.build();
            List<Boolean> allowed = new ArrayList<>();
            for (int i = 0; i < 3; i++) {
                allowed.add(first.allow("ada"));
                allowed.add(second.allow("ada"));
            }
            assertEquals(List.of(true, true, true, false, false, false), allowed);
            assertEquals(2, ConsumeTest.afterAWait(() -> first.check("eve")).remaining());
            assertTrue(first.sharesCounters(second) && !first.sharesCounters(new Limiter("sliding 3/day")));
        } finally {
            server.destroy();
            server.waitFor();
        }
    }

    @Test
    void limitersShareOneLimitInPostgres() {
        String url = System.getProperty("test.postgres");
        assumeTrue(url != null, "NOT RUN: needs the PostgreSQL server that test_java.py starts");
        LimiterBuilder builder = Stores.withLongDeadline("sliding 2/day").store(url, "login");
        for (boolean allowed : List.of(true, true, false)) {
            Decision decision = builder.build().check("ada");
            assertEquals(Decision.Decider.STORE, decision.decidedBy());
            assertEquals(allowed, decision.isAllowed());
        }
    }

    private static void await(int port) throws Exception {
        for (int i = 0; i < 6000; i++) {
            try {
                new Socket(InetAddress.getLoopbackAddress(), port).close();
                return;
            } catch (IOException notYet) {
                Thread.sleep(10);
            }
        }
        throw new AssertionError("the server does not start");
    }
}
