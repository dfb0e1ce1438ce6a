package ratelimit.web;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static ratelimit.HeldRedis.result;

import jakarta.servlet.DispatcherType;
import jakarta.servlet.Filter;
import jakarta.servlet.FilterRegistration;
import jakarta.servlet.ServletContext;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import ratelimit.ClientOptions;
import ratelimit.Decision;
import ratelimit.Limiter;
import ratelimit.OnStoreError;
import ratelimit.Ports;
import ratelimit.RateLimitException;
import ratelimit.Stores;

/** Settling, refunding and resetting a request, where the model in tests/web does not reach. */
class SettlementTest extends WithTomcat {
    private final Limiter tokens = limiter("sliding 100/day");
    private final List<String> warnings = new CopyOnWriteArrayList<>();
    private final List<Settlement> settlements = new CopyOnWriteArrayList<>();

    private FilterBuilder estimating(Limiter limiter, long cost) {
        return RateLimitFilter.builder(limiter).key(ADA).cost(request -> cost).onWarning(warnings::add);
    }

    /** Returns a filter that makes the handler's calls before the servlet runs. */
    private static Filter handler(Consumer<ServletRequest> calls) {
        return (request, response, chain) -> {
            if (request.getDispatcherType() == DispatcherType.REQUEST) {
                calls.accept(request);
            }
            chain.doFilter(request, response);
        };
    }

    /** Returns one filter that runs both. */
    private static Filter nested(Filter outer, Filter inner) {
        return (request, response, chain) -> outer.doFilter(
                request, response, (passed, itsResponse) -> inner.doFilter(passed, itsResponse, chain));
    }

    private Filter keepingSettlements(RateLimitFilter filter) {
        return nested(filter, handler(request -> settlements.add(filter.settlement(request))));
    }

    private static long used(Limiter limiter) {
        return limiter.usage("ada").get(0).used();
    }

    /** The recipe of docs/languages/java.md. tests/web/test_recipes.py checks that it is the same here. */
    private static void recipe(ServletContext context, RequestKey byIp) {
        RateLimitFilter rows = RateLimitFilter.builder(new Limiter("sliding 10000/hour"))
                .key(byIp)
                .cost(request -> 1000)
                .build();
        FilterRegistration.Dynamic queries = context.addFilter("rows", rows);
        queries.setAsyncSupported(true);
        queries.addMappingForUrlPatterns(null, false, "/query/*");
        context.addServlet("query", new HttpServlet() {
            @Override
            protected void doPost(HttpServletRequest request, HttpServletResponse response) {
                rows.settlement(request).settle(3000); // The number of rows read
            }
        }).addMapping("/query/*");
    }

    @Test
    void theRecipeChargesTheTrueCost() throws Exception {
        start(context -> recipe(context, RequestKey.byIp(ClientOptions.DEFAULT)));
        expect(List.of(200, 200, 200, 200, 429), "POST", "/query");
    }

    @Test
    void aRequestThatSettlesAndThenFailsKeepsItsTrueCost() throws Exception {
        RateLimitFilter filter = estimating(tokens, 10).refundIf(status -> status >= 500).build();
        serve(filter, handler(request -> filter.settlement(request).settle(30)));
        expect(List.of(503), "GET", "/inner?503");
        assertEquals(30, used(tokens));
    }

    @Test
    void aSettlementWhileRefundIfRunsPreventsTheRefund() throws Exception {
        RateLimitFilter filter = estimating(tokens, 10)
                .refundIf(status -> {
                    CompletableFuture.runAsync(() -> settlements.get(0).settle(30)).join();
                    return true;
                })
                .build();
        serve(keepingSettlements(filter));
        expect(List.of(200), "GET", "/");
        assertEquals(30, used(tokens));
    }

    @Test
    void anotherThreadSettlesItsOwnRequestAfterTheServerHasRecycledIt() throws Exception {
        serve(keepingSettlements(estimating(tokens, 10).refundIf(status -> status >= 500).build()));
        expect(List.of(200), "GET", "/");
        expect(List.of(503), "GET", "/?503");
        expect(List.of(200), "GET", "/async");
        assertEquals(20, used(tokens));
        settlements.get(0).settle(1);
        assertEquals(11, used(tokens));
        // This request was refunded, so it pays the whole cost.
        settlements.get(1).settle(30);
        assertEquals(41, used(tokens));
        settlements.get(2).refund();
        settlements.forEach(settlement -> settlement.settle(50));
        assertEquals(31, used(tokens));
    }

    @Test
    void aRequestIsSettledAfterItsClientHasLeft() throws Exception {
        RateLimitFilter filter = estimating(tokens, 10).build();
        CompletableFuture<Settlement> started = new CompletableFuture<>();
        CompletableFuture<Void> ended = new CompletableFuture<>();
        serve(nested(filter, (request, response, chain) -> {
            started.complete(filter.settlement(request));
            try {
                while (request.getDispatcherType() == DispatcherType.REQUEST) {
                    response.getOutputStream().write(new byte[8192]);
                }
            } finally {
                ended.complete(null);
            }
        }));
        try (Socket client = new Socket("127.0.0.1", tomcat.getConnector().getLocalPort())) {
            client.getOutputStream().write("GET / HTTP/1.0\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
            result(started);
        }
        result(ended);
        result(started).settle(30);
        assertEquals(30, used(tokens));
    }

    @Test
    void aRequestThatPassedTheFilterTwiceHasBothChargesCorrected() throws Exception {
        RateLimitFilter filter = estimating(tokens, 10).build();
        serve(filter, keepingSettlements(filter));
        expect(List.of(200), "GET", "/inner");
        settlements.get(0).settle(3);
        assertEquals(6, used(tokens));
    }

    @Test
    void onlyTheChosenFilterSettlesAndInTheLimiterThatChecked() throws Exception {
        Limiter other = limiter("sliding 100/day");
        RateLimitFilter unused = estimating(tokens, 10).build();
        RateLimitFilter chosen = estimating(tokens, 10).view(request -> other).build();
        serve(chosen, handler(request -> {
            unused.settlement(request).settle(50);
            chosen.settlement(request).settle(30);
            unused.settlement(request).reset();
        }));
        expect(List.of(200), "GET", "/inner");
        assertEquals(List.of(0L, 30L), List.of(used(tokens), used(other)));
    }

    @Test
    void aFreeRequestPassesAndIsSettledEvenIfItsViewFails() throws Exception {
        RateLimitFilter filter = estimating(tokens, 0)
                .view(request -> {
                    throw new IllegalStateException("a guest has no plan");
                })
                .build();
        serve(filter, handler(request -> filter.settlement(request).settle(30)));
        expect(List.of(200), "GET", "/inner");
        assertEquals(30, used(tokens));
    }

    @Test
    void aBatchPaysForAnItemThatCostZero() throws Exception {
        RateLimitFilter items = estimating(limiter("5/day"), 0).build();
        Filter batch = (request, response, chain) -> {
            for (int i = 0; i < 2; i++) {
                items.doFilter(request, response, (item, itsResponse) -> items.settlement(item).settle(5));
            }
        };
        serve(estimating(tokens, 1).build(), batch);
        expect(List.of(429), "GET", "/inner");
        assertEquals(1, used(tokens));
    }

    @Test
    void aFreeRequestIsSettledInItsView() throws Exception {
        Limiter other = limiter("sliding 100/day");
        RateLimitFilter filter = estimating(tokens, 0).view(request -> other).build();
        serve(filter, handler(request -> filter.settlement(request).settle(30)));
        expect(List.of(200), "GET", "/inner");
        assertEquals(List.of(0L, 30L), List.of(used(tokens), used(other)));
    }

    @Test
    void aFreeRequestThatUsesUpTheLimitIsNotDeniedInItsOwnDispatch() throws Exception {
        RateLimitFilter filter = estimating(tokens, 0).build();
        serve(nested(filter, handler(request -> filter.settlement(request).settle(50))));
        expect(List.of(200, 200, 429), "GET", "/dispatch");
        assertEquals(100, used(tokens));
    }

    @Test
    void aFreeRequestIsSettledOnceAfterADispatchEvenIfOthersHaveUsedUpTheLimit() throws Exception {
        RateLimitFilter filter = estimating(tokens, 0).build();
        serve(nested(keepingSettlements(filter), handler(request -> tokens.charge("ada", 40))));
        expect(List.of(200), "GET", "/dispatch");
        settlements.get(0).settle(30);
        assertEquals(70, used(tokens));
        expect(List.of(200, 429), "GET", "/dispatch");
        settlements.get(1).settle(5);
        assertEquals(115, used(tokens));
    }

    @Test
    void aFreeRequestThatIsForwardedToACostSettlesThatEstimate() throws Exception {
        serve(keepingSettlements(estimating(tokens, 0)
                .cost(request -> request.getRequestURI().equals("/inner") ? 10 : 0)
                .build()));
        expect(List.of(200), "GET", "/forward");
        assertEquals(10, used(tokens));
        settlements.get(0).settle(30);
        assertEquals(30, used(tokens));
    }

    @Test
    void aRequestThatWasRolledBackIsNotRefundedAgain() throws Exception {
        tokens.check("ada", 20);
        serve(keepingSettlements(estimating(tokens, 10).build()), estimating(limiter("0/day"), 1).build());
        expect(List.of(429), "GET", "/inner");
        settlements.get(0).refund();
        assertEquals(20, used(tokens));
    }

    @Test
    void anInvalidCostThrowsTheLimitersErrorAndIsNoCorrection() throws Exception {
        serve(keepingSettlements(estimating(tokens, 10).build()));
        expect(List.of(200), "GET", "/");
        Decision decision = tokens.check("bob");
        for (long cost : List.of(-1L, 1L << 32)) {
            assertEquals(
                    assertThrows(RateLimitException.class, () -> tokens.settle("bob", decision, cost)).getMessage(),
                    assertThrows(RateLimitException.class, () -> settlements.get(0).settle(cost)).getMessage());
        }
        settlements.get(0).settle(30);
        assertEquals(30, used(tokens));
    }

    @Test
    void aFailedStoreLeavesTheCorrectionsToTheLocalFallback() throws Exception {
        try (Limiter stored = Stores.withLongDeadline("sliding 100/day")
                .store("redis://127.0.0.1:" + Ports.free(), "tokens")
                .onStoreError(OnStoreError.LOCAL)
                .build()) {
            serve(keepingSettlements(estimating(stored, 10).build()));
            expect(List.of(200, 200, 200), "GET", "/");
            settlements.get(0).settle(30);
            assertEquals(50, stored.remaining("ada"));
            settlements.get(1).refund();
            assertEquals(60, stored.remaining("ada"));
            // It also drops the unsent charge, for which the process would wait a deadline at its exit.
            settlements.get(2).reset();
            assertEquals(100, stored.remaining("ada"));
            assertEquals(List.of(), warnings);
        }
    }

    @Test
    void aClosedLimiterGivesWarnings() throws Exception {
        serve(keepingSettlements(estimating(tokens, 10).build()));
        expect(List.of(200, 200), "GET", "/");
        tokens.close();
        settlements.get(0).settle(30);
        settlements.get(0).reset();
        settlements.get(1).refund();
        List<String> codes = warnings.stream().map(text -> text.split(":")[0]).toList();
        assertEquals(List.of("refund_failed", "reset_failed"), codes);
    }
}
