package ratelimit.web;

import static org.junit.jupiter.api.Assertions.assertEquals;

import jakarta.servlet.Filter;
import jakarta.servlet.FilterRegistration;
import jakarta.servlet.ServletContext;
import jakarta.servlet.http.HttpServletResponse;
import java.net.http.HttpResponse;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.catalina.filters.CorsFilter;
import org.junit.jupiter.api.Test;
import ratelimit.Key;
import ratelimit.Limiter;

/** Preflights with CORS filters inside and outside the limit. tests/web covers the rest. */
class PreflightTest extends WithTomcat {
    private static final RequestKey BY_USER = RequestKey.byHeader("X-User");

    private static void addCors(ServletContext context) {
        FilterRegistration.Dynamic cors = context.addFilter("cors", new CorsFilter());
        cors.setInitParameter("cors.allowed.origins", "https://example.com");
        cors.setInitParameter("cors.allowed.methods", "POST");
        cors.addMappingForUrlPatterns(null, true, "/*");
    }

    private static void add(ServletContext context, String name, Filter filter) {
        context.addFilter(name, filter).addMappingForUrlPatterns(null, true, "/*");
    }

    private HttpResponse<String> preflight(String user) throws Exception {
        String origin = "https://example.com";
        return ask("OPTIONS", "/", "Origin", origin, "Access-Control-Request-Method", "POST", "X-User", user);
    }

    private void expectBrowser(String user, int status) throws Exception {
        assertEquals("POST", preflight(user).headers().firstValue("access-control-allow-methods").orElse(""));
        expect(List.of(status), "POST", "/", "X-User", user);
    }

    @Test
    void withCorsInsideTheLimitABrowserPaysNothingAndHoldsOnePlace() throws Exception {
        Limiter limiter = Limiter.builder("sliding 1/hour").maxIdentities(10).build();
        start(context -> {
            add(context, "limit", RateLimitFilter.builder(limiter).key(BY_USER).build());
            addCors(context);
        });
        for (int user = 0; user < 10; user++) {
            expectBrowser("user " + user, 200);
            expectBrowser("user " + user, 429);
        }
    }

    @Test
    void withCorsOutsideTheLimitABrowserPaysNothing() throws Exception {
        start(context -> {
            addCors(context);
            add(context, "limit", RateLimitFilter.builder(limiter("1/hour")).build());
        });
        expectBrowser("ada", 200);
        expectBrowser("ada", 429);
    }

    @Test
    void corsHeadersFromOutsideTheLimitEarnNoRefund() throws Exception {
        Limiter limiter = limiter("1/hour");
        start(context -> {
            add(context, "cors", (request, response, chain) -> {
                ((HttpServletResponse) response).setHeader("Access-Control-Allow-Methods", "POST");
                chain.doFilter(request, response);
            });
            add(context, "limit", RateLimitFilter.builder(limiter).key(RequestKey.all(ADA, BY_USER)).build());
        });
        assertEquals("hello", preflight("bob").body());
        assertEquals("", preflight("bob").body());
        assertEquals(0, limiter.remaining(Key.parts("preflight", "ada", "bob")));
    }

    /** After a flush, the browser can send its request while the filter is still running. */
    @Test
    void aPreflightIsRefundedBeforeItsAnswerIsFlushed() throws Exception {
        Limiter limiter = limiter("1/hour");
        AtomicLong keys = new AtomicLong(-1);
        start(context -> {
            add(context, "limit", RateLimitFilter.builder(limiter).build());
            add(context, "cors", (request, response, chain) -> {
                ((HttpServletResponse) response).setHeader("Access-Control-Allow-Methods", "POST");
                response.flushBuffer();
                keys.set(limiter.size());
            });
        });
        assertEquals(200, preflight("ada").statusCode());
        assertEquals(0, keys.get());
    }
}
