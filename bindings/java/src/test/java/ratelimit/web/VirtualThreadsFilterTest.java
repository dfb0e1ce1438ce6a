package ratelimit.web;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static ratelimit.HeldRedis.result;

import jakarta.servlet.AsyncContext;
import jakarta.servlet.Filter;
import jakarta.servlet.FilterRegistration;
import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.logging.Level;
import java.util.logging.Logger;
import org.apache.catalina.Context;
import org.apache.catalina.Wrapper;
import org.apache.catalina.startup.Tomcat;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;
import ratelimit.HeldRedis;
import ratelimit.Limiter;

/** Runs the filter in a Tomcat whose requests are virtual threads. */
@EnabledIfSystemProperty(named = HeldRedis.CARRIERS, matches = "1")
class VirtualThreadsFilterTest {
    private static final RequestKey ADA = RequestKey.by(request -> "ada");
    private static final Logger LOGGER = Logger.getLogger("org.apache");

    static {
        LOGGER.setLevel(Level.SEVERE);
    }

    private final Tomcat tomcat = new Tomcat();
    private HeldRedis redis;
    private Limiter limiter;

    private static final class Empty extends HttpServlet {
        private static final long serialVersionUID = 1;

        @Override
        protected void service(HttpServletRequest request, HttpServletResponse response) {
            if (request.getRequestURI().equals("/async")) {
                AsyncContext later = request.startAsync();
                later.start(later::complete);
            }
        }
    }

    @BeforeEach
    void start(@TempDir Path directory) throws Exception {
        tomcat.setBaseDir(directory.toString());
        redis = new HeldRedis(directory);
        limiter = HeldRedis.connected(redis.builder("sliding 5/day"));
    }

    @AfterEach
    void stop() throws Exception {
        redis.stop();
        tomcat.stop();
        tomcat.destroy();
    }

    /** Starts the server with these filters, outermost first, and sends it a request. */
    private Future<HttpResponse<Void>> send(String path, Filter... filters) throws Exception {
        tomcat.getConnector().setPort(0);
        tomcat.getConnector().setProperty("address", "127.0.0.1");
        tomcat.getConnector().getProtocolHandler().setExecutor(HeldRedis.virtualThreads());
        Context context = tomcat.addContext("", null);
        Wrapper servlet = Tomcat.addServlet(context, "empty", new Empty());
        servlet.setAsyncSupported(true);
        servlet.addMapping("/*");
        context.addServletContainerInitializer(
                (classes, servlets) -> {
                    for (int i = 0; i < filters.length; i++) {
                        FilterRegistration.Dynamic added = servlets.addFilter("filter " + i, filters[i]);
                        added.setAsyncSupported(true);
                        added.addMappingForUrlPatterns(null, true, "/*");
                    }
                },
                null);
        tomcat.start();
        URI uri = URI.create("http://127.0.0.1:" + tomcat.getConnector().getLocalPort() + path);
        HttpRequest request = HttpRequest.newBuilder(uri).build();
        return HttpClient.newHttpClient().sendAsync(request, HttpResponse.BodyHandlers.discarding());
    }

    /** Returns a filter that holds the store's replies back once the outer filters have passed the request on. */
    private Filter holding() {
        return (request, response, chain) -> {
            redis.hold();
            chain.doFilter(request, response);
        };
    }

    private Filter refunding() {
        return RateLimitFilter.builder(limiter).key(ADA).refundIfResponse(response -> true).build();
    }

    private HttpResponse<Void> unpinned(Future<HttpResponse<Void>> response) throws Exception {
        redis.assertCarrierIsFree();
        assertFalse(response.isDone());
        redis.release();
        return result(response);
    }

    @Test
    void aCheckReleasesItsCarrier() throws Exception {
        Filter filter = RateLimitFilter.builder(limiter).key(ADA).build();
        assertEquals(200, unpinned(send("/", holding(), filter)).statusCode());
        assertEquals(4, limiter.remaining("ada"));
    }

    @Test
    void aRefundReleasesItsCarrier() throws Exception {
        assertEquals(200, unpinned(send("/", refunding(), holding())).statusCode());
        assertEquals(5, limiter.remaining("ada"));
    }

    @Test
    void aSettlementReleasesItsCarrier() throws Exception {
        assertEquals(200, unpinned(sendAndSettle(1, 3)).statusCode());
        assertEquals(2, limiter.remaining("ada"));
    }

    @Test
    void theSettlementOfAFreeRequestReleasesItsCarrier() throws Exception {
        assertEquals(200, unpinned(sendAndSettle(0, 4)).statusCode());
        assertEquals(1, limiter.remaining("ada"));
    }

    private Future<HttpResponse<Void>> sendAndSettle(long estimate, long cost) throws Exception {
        RateLimitFilter filter = RateLimitFilter.builder(limiter).key(ADA).cost(request -> estimate).build();
        return send("/", filter, holding(), (request, response, chain) -> filter.settlement(request).settle(cost));
    }

    @Test
    void aRefundAfterAnAsyncResponseDoesNotWaitInTheServersMonitor() throws Exception {
        Future<HttpResponse<Void>> response = send("/async", refunding(), holding());
        redis.assertCarrierIsFree();
        redis.release();
        assertEquals(200, result(response).statusCode());
        assertEquals(5, limiter.remaining("ada"));
    }

    @Test
    @Timeout(HeldRedis.TIMEOUT_SECONDS)
    void aFailedRefundAfterAnAsyncResponseWarns() throws Exception {
        CompletableFuture<String> warning = new CompletableFuture<>();
        Filter filter = RateLimitFilter.builder(limiter)
                .key(ADA)
                .refundIfResponse(response -> true)
                .onWarning(warning::complete)
                .build();
        // The first refund caches the kind of store, so the second one fails only after its handoff.
        Filter closing = (request, response, chain) -> {
            if (request.getParameter("close") != null) {
                limiter.close();
            }
            chain.doFilter(request, response);
        };
        Future<HttpResponse<Void>> first = send("/async", filter, closing);
        URI uri = URI.create(result(first).uri() + "?close=1");
        while (limiter.remaining("ada") < 5) {
            assertFalse(warning.isDone());
            Thread.sleep(1);
        }
        HttpClient.newHttpClient().send(HttpRequest.newBuilder(uri).build(), HttpResponse.BodyHandlers.discarding());
        assertTrue(result(warning).startsWith("refund_failed: "));
    }

    @Test
    void onlyANetworkRefundOnAVirtualThreadIsHandedOff() throws Exception {
        Limiter memory = new Limiter("5/day");
        assertFalse(new RefundHandoff(limiter).isNeeded(limiter));
        assertTrue(result(HeldRedis.onVirtualThread(() -> new RefundHandoff(limiter).isNeeded(limiter))));
        RefundHandoff handoff = new RefundHandoff(memory);
        assertFalse(result(HeldRedis.onVirtualThread(() -> handoff.isNeeded(memory))));
        assertFalse(result(HeldRedis.onVirtualThread(() -> handoff.isNeeded(memory.withLimits("2/day")))));
        assertTrue(result(HeldRedis.onVirtualThread(() -> handoff.isNeeded(limiter))));
    }

    @Test
    void aRollbackReleasesItsCarrier() throws Exception {
        Limiter spent = new Limiter("sliding 1/day");
        spent.check("ada");
        Filter outer = RateLimitFilter.builder(limiter).key(ADA).names("outer").build();
        Filter inner = RateLimitFilter.builder(spent).key(ADA).names("inner").build();
        assertEquals(429, unpinned(send("/", outer, holding(), inner)).statusCode());
        assertEquals(5, limiter.remaining("ada"));
    }
}
