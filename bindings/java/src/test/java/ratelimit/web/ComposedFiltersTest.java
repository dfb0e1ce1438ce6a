package ratelimit.web;

import static org.junit.jupiter.api.Assertions.assertEquals;

import jakarta.servlet.Filter;
import jakarta.servlet.FilterChain;
import jakarta.servlet.http.HttpServletResponse;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import ratelimit.Limiter;

/** Limits with the application's own filters between them, or called by those. */
class ComposedFiltersTest extends WithTomcat {
    private static final FilterChain NOTHING = (request, response) -> {};

    private final Limiter sites = limiter("99/day");
    private final Filter site = RateLimitFilter.builder(sites).key(ADA).names("site").build();
    private final Filter logins = RateLimitFilter.builder(limiter("2/day"))
            .names("login")
            .refundIf(status -> status == 200 || status == 503)
            .build();
    private final AtomicInteger ran = new AtomicInteger();

    /** Returns a filter that runs six items under a limit of five. */
    private Filter batch() {
        Filter items = RateLimitFilter.builder(limiter("5/day")).onWarning(warning -> {}).build();
        return (request, response, chain) -> {
            for (int i = 0; i < 6 && ((HttpServletResponse) response).getStatus() == 200; i++) {
                items.doFilter(request, response, (item, itsResponse) -> ran.incrementAndGet());
            }
        };
    }

    @Test
    void aBatchPaysForTheItemsThatHaveRun() throws Exception {
        serve(site, batch());
        expect(List.of(429, 429, 429), "POST", "/inner");
        assertEquals(5, ran.get());
        // Only the first batch has run anything.
        assertEquals(98, sites.remaining("ada"));
    }

    @Test
    void aBatchWithoutAnOuterLimitPaysToo() throws Exception {
        serve(batch());
        expect(List.of(429, 429, 429), "POST", "/");
        assertEquals(5, ran.get());
    }

    @Test
    void aLongBatchWithoutAnOuterLimitFitsTheHeaders() throws Exception {
        Filter items = RateLimitFilter.builder(limiter("999/day")).build();
        serve((request, response, chain) -> {
            for (int i = 0; i < 300; i++) {
                items.doFilter(request, response, NOTHING);
            }
        });
        expect(List.of(200), "POST", "/");
    }

    @Test
    void aFilterAfterAnotherDoesNotRefundBeforeTheServletHasRun() throws Exception {
        Filter interceptor = (request, response, chain) -> {
            site.doFilter(request, response, NOTHING);
            logins.doFilter(request, response, NOTHING);
            if (!response.isCommitted()) {
                chain.doFilter(request, response);
            }
        };
        serve(interceptor);
        expect(List.of(401, 401, 429), "POST", "/?401");
    }

    @Test
    void anErrorThatAFilterReplacesIsRefundedOnlyIfItQualifiesToo() throws Exception {
        Filter alwaysOk = (request, response, chain) -> {
            chain.doFilter(request, response);
            // A denial has been sent already.
            ((HttpServletResponse) response).setStatus(200);
        };
        serve(site, alwaysOk, logins);
        for (int status : List.of(200, 303, 503)) {
            expect(List.of(200, 200, 200), "POST", "/inner?" + status);
        }
        expect(List.of(200, 200, 429), "POST", "/inner?401");
    }
}
