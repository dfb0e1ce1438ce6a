package ratelimit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.logging.Logger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class StoreTest {
    private static final Duration LONG = Duration.ofMinutes(1);

    private static LimiterBuilder daily() {
        return Limiter.builder("sliding 1/day");
    }

    private static LimiterBuilder stored() {
        return Stores.withLongDeadline("sliding 1/day");
    }

    @Test
    void aFullLimiterWarnsOnce() {
        List<String> warnings = new ArrayList<>();
        Limiter limiter = daily().maxIdentities(1).onWarning(warnings::add).build();
        for (String key : List.of("ada", "bob", "eve")) {
            assertEquals(key.equals("ada"), limiter.check(key).isAllowed());
        }
        assertEquals(1, warnings.size());
        assertTrue(warnings.get(0).contains("is full"));
    }

    @Test
    void anExceptionOfTheWarningHandlerIsLoggedWithItsWarning() {
        RuntimeException broken = new IllegalStateException("no logger");
        Limiter limiter = daily().maxIdentities(1)
                .onWarning(message -> {
                    throw broken;
                })
                .build();
        List<String> lines = new ArrayList<>();
        Logger logger = Logger.getLogger("ratelimit");
        logger.setFilter(entry -> entry.getThrown() != broken || !lines.add(entry.getMessage()));
        try {
            limiter.check("ada");
            limiter.check("bob");
        } finally {
            logger.setFilter(null);
        }
        assertEquals(1, lines.size());
        assertTrue(lines.get(0).contains("is full"), lines.get(0));
    }

    @Test
    void limitersWithTheSameAddressShareOneLimit(@TempDir Path folder) {
        for (String store : List.of("memory://", folder.toUri().toString(), "cluster://?listen=127.0.0.1:0")) {
            Limiter first = stored().store(store, "login").refusalMemory(Duration.ZERO).build();
            Limiter second = stored().option("store", store).option("name", "login").build();
            first.ready(LONG);
            Decision taken = second.check("ada");
            assertEquals(Decision.Decider.STORE, taken.decidedBy());
            assertFalse(first.allow("ada"), store);
            assertEquals(1, first.usage("ada").get(0).used(), store);
            assertEquals(1, second.refund("ada", taken));
            assertTrue(first.allow("ada"), store);
        }
    }

    @Test
    void onlyServersHaveNoCapOnTheirKeys(@TempDir Path folder) throws Exception {
        assertTrue(daily().build().capsKeys());
        String unused = "127.0.0.1:" + Ports.free();
        Map<String, Boolean> hasCap = Map.of(
                "memory://", true,
                folder.toUri().toString(), true,
                "cluster://?name=capped&listen=127.0.0.1:0", true,
                "unix://" + folder.resolve("missing"), false,
                "redis://" + unused, false,
                "postgres://ada@" + unused + "/db", false);
        hasCap.forEach((store, expected) -> {
            try (Limiter limiter = daily().store(store, "capped").onWarning(warning -> {}).build()) {
                assertEquals(expected, limiter.capsKeys(), store);
                assertEquals(expected, limiter.withLimits("sliding 2/day").capsKeys(), store);
            }
        });
    }

    @Test
    void anOptionWorksOrIsNamed() {
        Limiter limiter = daily().maxWaiters(0).build();
        limiter.check("ada");
        Duration days = Duration.ofDays(2);
        assertEquals(13, assertThrows(RateLimitException.class, () -> limiter.consume("ada", 1, days)).code());
        for (LimiterBuilder wrong : List.of(daily().maxWaiters(-1), daily().deadline(Duration.ofMillis(-1)))) {
            String message = assertThrows(RateLimitException.class, wrong::build).getMessage();
            assertTrue(message.matches("(max_waiters|deadline_ms) is -1, must be .*"), message);
        }
    }

    @Test
    void anUnsetStoreUrlIsNamed() {
        RateLimitException error = assertThrows(RateLimitException.class, () -> daily().store(null, "login").build());
        assertEquals("store", error.field());
        assertTrue(error.getMessage().startsWith("store is null, must be a URL such as "), error.getMessage());
        Exception named = assertThrows(NullPointerException.class, () -> daily().option("store", null));
        assertTrue(named.getMessage().startsWith("store is null, "), named.getMessage());
    }

    @Test
    void aFailedStoreFailsOpenUnderAllow(@TempDir Path folder) {
        String store = "unix://" + folder.resolve("missing");
        Limiter limiter = stored().store(store, "login").onStoreError(OnStoreError.ALLOW).build();
        Decision decision = limiter.check("ada");
        assertTrue(decision.isAllowed());
        assertEquals(Decision.Decider.NOBODY, decision.decidedBy());
    }

    @Test
    void aFailedStoreIsNotReadyAndARefundGoesToWhoDecided(@TempDir Path folder) {
        String store = "unix://" + folder.resolve("missing");
        Limiter limiter = stored().store(store, "login").build();
        String message = assertThrows(RateLimitException.class, () -> limiter.ready(Duration.ZERO)).getMessage();
        assertTrue(message.contains("No such file"), message);
        Decision decision = limiter.check("ada");
        assertEquals(Decision.Decider.LOCAL, decision.decidedBy());
        assertEquals(1, limiter.refund("ada", decision));
        assertEquals(new DegradedStats(0, 1), limiter.degradedStats());
    }

    @Test
    void theLogHasAnOutagePerStoreAndACallbackPerLimiter(@TempDir Path folder) {
        String store = "unix://" + folder.resolve("missing");
        List<String> lines = new ArrayList<>();
        List<String> warnings = new ArrayList<>();
        Logger logger = Logger.getLogger("ratelimit");
        logger.setFilter(entry -> !entry.getMessage().contains(store) || !lines.add(entry.getMessage()));
        long began = System.nanoTime();
        try {
            for (int number = 0; number < 50; number++) {
                stored().store(store, "logged" + number).build().check("ada");
                stored().store(store, "own" + number).onWarning(warnings::add).build().check("ada");
            }
        } finally {
            logger.setFilter(null);
        }
        assertTrue(lines.size() <= 1 + Duration.ofNanos(System.nanoTime() - began).toSeconds(), lines.toString());
        assertTrue(lines.get(0).endsWith("stands for the store's other limits)"), lines.get(0));
        assertEquals(50, warnings.size());
    }

    @Test
    void aClusterWarnsAndCanBeLeft() throws Exception {
        String first = "127.0.0.1:" + Ports.free();
        CountDownLatch warned = new CountDownLatch(1);
        Logger logger = Logger.getLogger("ratelimit");
        logger.setFilter(entry -> {
            if (entry.getMessage().contains("no connection with " + first)) {
                warned.countDown();
            }
            return false;
        });
        try {
            Limiter limiter = stored().store("cluster://?name=one&listen=" + first, "login").build();
            stored().store("cluster://" + first + "?name=two&listen=127.0.0.1:0", "login").build();
            assertTrue(warned.await(1, TimeUnit.MINUTES));
            assertTrue(Limiter.leaveClusters(LONG));
            assertEquals(Decision.Decider.LOCAL, limiter.check("ada").decidedBy());
            assertEquals(112, assertThrows(RateLimitException.class, () -> limiter.usage("ada")).code());
        } finally {
            logger.setFilter(null);
        }
    }
}
