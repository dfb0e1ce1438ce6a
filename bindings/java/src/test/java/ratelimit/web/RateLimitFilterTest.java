package ratelimit.web;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import jakarta.servlet.Filter;
import jakarta.servlet.FilterRegistration;
import jakarta.servlet.ServletContext;
import jakarta.servlet.http.HttpServletResponse;
import java.net.http.HttpClient;
import java.net.http.HttpResponse;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.catalina.valves.RemoteIpValve;
import org.apache.coyote.http2.Http2Protocol;
import org.junit.jupiter.api.Test;
import ratelimit.ClientOptions;
import ratelimit.FieldStyle;
import ratelimit.Limiter;
import ratelimit.RateLimitException;
import ratelimit.Time;

/** Sends requests to a real server. What all frameworks have in common is in tests/web. */
class RateLimitFilterTest extends WithTomcat {
    /** The recipe of docs/languages/java.md. tests/web/test_recipes.py checks that it is the same here. */
    private static void recipe(ServletContext context) {
        // Behind a proxy, use the setting from "Proxies".
        RequestKey byIp = RequestKey.byIp(ClientOptions.DEFAULT);
        Filter site = RateLimitFilter.builder(new Limiter("100/minute")).key(byIp).names("site").build();
        Filter reports = RateLimitFilter.builder(new Limiter("sliding 5/hour"))
                .key(byIp)
                .names("reports")
                .build();
        FilterRegistration.Dynamic everywhere = context.addFilter("site", site);
        everywhere.setAsyncSupported(true);
        everywhere.addMappingForUrlPatterns(null, false, "/*");
        FilterRegistration.Dynamic route = context.addFilter("reports", reports);
        route.setAsyncSupported(true);
        route.addMappingForUrlPatterns(null, false, "/reports/*");
    }

    @Test
    void theRecipeLimitsTheSiteAndARouteBeforeLaterFilters() throws Exception {
        Filter responding = (request, response, chain) -> ((HttpServletResponse) response).setStatus(202);
        start(context -> {
            recipe(context);
            context.addFilter("responding", responding).addMappingForUrlPatterns(null, false, "/reports/*");
        });
        expect(List.of(202, 202, 202), "POST", "/reports");
        expect(List.of(202, 202, 429), "POST", "/reports/");
        expect(List.of(429), "POST", "/reports", "X-Forwarded-For", "203.0.113.9");
        expect(List.of(200), "GET", "/async");
        // A minute can end in between.
        for (int passed = 0; ask("GET", "/").statusCode() != 429; passed++) {
            assertTrue(passed < 200);
        }
    }

    @Test
    void behindTomcatsValveTheDefaultKeyIsTheClient() throws Exception {
        tomcat.getEngine().getPipeline().addValve(new RemoteIpValve());
        serve(RateLimitFilter.builder(limiter("1/day")).build());
        expect(List.of(200), "GET", "/", "X-Forwarded-For", "192.0.2.1, 203.0.113.9");
        expect(List.of(429), "GET", "/", "X-Forwarded-For", "192.0.2.2, 203.0.113.9");
        expect(List.of(200), "GET", "/", "X-Forwarded-For", "192.0.2.1, 203.0.113.10");
    }

    @Test
    void anExceptionThatAnOuterFilterTurnsIntoASuccessCounts() throws Exception {
        Filter site = RateLimitFilter.builder(limiter("99/day")).names("site").build();
        Filter logins = RateLimitFilter.builder(limiter("2/day")).refundIf(status -> status == 302).build();
        Filter redirecting = (request, response, chain) -> {
            try {
                chain.doFilter(request, response);
            } catch (SecurityException error) {
                ((HttpServletResponse) response).sendRedirect("/login");
            }
        };
        Filter failing = (request, response, chain) -> {
            throw new SecurityException("wrong password");
        };
        serve(site, redirecting, logins, failing);
        expect(List.of(302, 302, 429), "POST", "/inner");
    }

    @Test
    void onlyFailuresCountIfSuccessesAreRefunded() throws Exception {
        Limiter limiter = limiter("2/day");
        serve(RateLimitFilter.builder(limiter).key(ADA).refundIf(status -> status < 400).build());
        expect(List.of(200, 200, 200), "GET", "/");
        HttpResponse<String> later = ask("GET", "/async");
        assertEquals("later", later.body());
        assertEquals(Optional.of("\"default\";q=2;w=86400"), later.headers().firstValue("ratelimit-policy"));
        // The refund follows the end of the response.
        for (int i = 0; i < 12_000 && limiter.remaining("ada") < 2; i++) {
            Thread.sleep(5);
        }
        assertEquals(2, limiter.remaining("ada"));
        expect(List.of(401), "GET", "/?401");
        expect(List.of(404, 429), "GET", "/error");
    }

    @Test
    void aRequestCountsOnceHoweverOftenItIsDispatched() throws Exception {
        serve(RateLimitFilter.builder(limiter("4/day")).build());
        for (String path : List.of("/dispatch", "/forward", "/include", "/error")) {
            HttpResponse<String> response = ask("GET", path);
            assertEquals("hello", response.body(), path);
            assertEquals(List.of("\"default\";q=4;w=86400"), response.headers().allValues("ratelimit-policy"), path);
        }
        expect(List.of(429), "GET", "/");
    }

    @Test
    void aFilterThatIsAttachedTwiceChargesTwice() throws Exception {
        RateLimitFilter filter = RateLimitFilter.builder(limiter("2/day")).build();
        serve(filter, filter);
        expect(List.of(200, 429), "GET", "/inner");
    }

    @Test
    void aSkippedRequestIsLimitedWhereItIsDispatchedTo() throws Exception {
        serve(RateLimitFilter.builder(limiter("1/day"))
                .skip(request -> !request.getRequestURI().equals("/inner"))
                .build());
        expect(List.of(200, 429), "GET", "/forward");
        HttpResponse<String> refused = ask("GET", "/dispatch");
        assertEquals(429, refused.statusCode());
        assertEquals(List.of("86400"), refused.headers().allValues("retry-after"));
        assertEquals(List.of("\"default\";q=1;w=86400"), refused.headers().allValues("ratelimit-policy"));
    }

    @Test
    void theErrorPageOfARefusalIsNotLimited() throws Exception {
        serve(
                RateLimitFilter.builder(limiter("1/day"))
                        .onDenied((request, response, decision) -> response.sendError(418))
                        .build(),
                RateLimitFilter.builder(limiter("0/day")).build());
        expect(List.of(200, 418), "GET", "/");
        assertEquals(Optional.of("86400"), ask("GET", "/").headers().firstValue("retry-after"));
    }

    @Test
    void theRetryAfterOfOnDeniedIsSentOnceHoweverItIsSet() throws Exception {
        FilterBuilder.OnDenied own = (request, response, decision) -> {
            switch (request.getHeader("x-how")) {
                case "set" -> response.setHeader("Retry-After", "120");
                case "add" -> response.addIntHeader("Retry-After", 120);
                case "date" -> response.addDateHeader("Retry-After", 0);
                case "late" -> {
                    response.getWriter();
                    response.addHeader("Retry-After", "120");
                }
                default -> response.reset();
            }
        };
        Limiter empty = limiter("1/day");
        empty.check("ada");
        serve(
                RateLimitFilter.builder(limiter("99/day")).build(),
                RateLimitFilter.builder(empty).key(ADA).onDenied(own).build());
        Map<String, String> waits =
                Map.of("set", "120", "add", "120", "late", "120", "date", "Thu, 01 Jan 1970 00:00:00 GMT");
        for (String path : List.of("/inner", "/dispatch")) {
            for (String how : waits.keySet()) {
                List<String> sent = ask("GET", path, "x-how", how).headers().allValues("retry-after");
                assertEquals(List.of(waits.get(how)), sent, path + " " + how);
            }
        }
        assertEquals(List.of("86400"), ask("GET", "/inner", "x-how", "reset").headers().allValues("retry-after"));
    }

    @Test
    void onDeniedReplacesNoStoreWithAllItsLinesAndAResetRestoresIt() throws Exception {
        FilterBuilder.OnDenied own = (request, response, decision) -> {
            if (request.getHeader("x-how").equals("set")) {
                response.setHeader("Cache-Control", "private");
            } else {
                response.addHeader("Cache-Control", "private");
            }
            response.addHeader("Cache-Control", "max-age=5");
            if (request.getHeader("x-how").equals("reset")) {
                response.reset();
            }
        };
        serve(RateLimitFilter.builder(limiter("0/day")).onDenied(own).build());
        for (String how : List.of("set", "add", "reset")) {
            List<String> expected = how.equals("reset") ? List.of("no-store") : List.of("private", "max-age=5");
            assertEquals(expected, ask("GET", "/", "x-how", how).headers().allValues("cache-control"), how);
        }
    }

    @Test
    void refundIfSeesTheStatusOfATimeout() throws Exception {
        BlockingQueue<Integer> seen = new LinkedBlockingQueue<>();
        serve(RateLimitFilter.builder(limiter("1/day")).refundIf(seen::add).build());
        expect(List.of(500), "GET", "/late");
        assertEquals(500, seen.poll(1, TimeUnit.MINUTES));
    }

    @Test
    void aDryRunWithAClosedLimiterChangesNoResponse() throws Exception {
        Limiter closed = limiter("9/day");
        serve(RateLimitFilter.builder(closed).dryRun().onWarning(warning -> {}).build());
        closed.close();
        expect(List.of(200), "GET", "/");
    }

    @Test
    void theHostIsTheSameKeyInBothVersionsOfHttp() throws Exception {
        tomcat.setBaseDir(folder.toString());
        tomcat.getConnector().addUpgradeProtocol(new Http2Protocol());
        serve(RateLimitFilter.builder(limiter("1/day")).key(RequestKey.byHeader("Host")).build());
        // The first request is sent as HTTP/1.
        expect(List.of(200, 429), "GET", "/");
        assertEquals(HttpClient.Version.HTTP_2, ask("GET", "/").version());
    }

    @Test
    void aPreflightIsFreeInHttp2() throws Exception {
        tomcat.setBaseDir(folder.toString());
        tomcat.getConnector().addUpgradeProtocol(new Http2Protocol());
        serve(RateLimitFilter.builder(limiter("0/day")).build());
        // The first request is sent as HTTP/1.
        expect(List.of(429), "GET", "/");
        HttpResponse<String> response =
                ask("OPTIONS", "/", "Origin", "https://example.com", "Access-Control-Request-Method", "POST");
        assertEquals(HttpClient.Version.HTTP_2, response.version());
        assertEquals(200, response.statusCode());
    }

    @Test
    void fieldsOfAnotherServerStay() throws Exception {
        serve(RateLimitFilter.builder(limiter("10/day")).fields(FieldStyle.LEGACY).build());
        HttpResponse<String> response = ask("GET", "/proxy");
        String both = "\"default\";a=9;w=86400;r=9;t=86400, \"theirs\";a=1";
        assertEquals(List.of(both), response.headers().allValues("ratelimit"));
        assertEquals(List.of("77"), response.headers().allValues("x-ratelimit-limit"));
        assertEquals(List.of(), response.headers().allValues("x-ratelimit-remaining"));
    }

    @Test
    void anOuterBucketGetsItsPermitBackAfterItHasRefilled() throws Exception {
        Time time = new Time();
        Limiter bucket = Limiter.builder("bucket 10 + 1/s").clock(time).build();
        bucket.check("ada", 5);
        RequestKey slow = RequestKey.by(request -> {
            time.ms = 2000;
            return "ada";
        });
        serve(
                RateLimitFilter.builder(bucket).key(ADA).build(),
                RateLimitFilter.builder(limiter("0/day")).key(slow).build());
        expect(List.of(429), "GET", "/inner");
        assertEquals(7, bucket.remaining("ada"));
    }

    @Test
    void aClosedLimiterGivesStatus503AndTheOuterLimitIsRolledBack() throws Exception {
        Limiter outer = limiter("9/day");
        Limiter inner = limiter("9/day");
        List<String> warnings = new CopyOnWriteArrayList<>();
        serve(
                RateLimitFilter.builder(outer).key(ADA).names("outer").build(),
                RateLimitFilter.builder(inner)
                        .view(request -> request.getHeader("x-plan") == null ? null : inner.withLimits("5/day"))
                        .onWarning(warnings::add)
                        .build());
        inner.close();
        expect(List.of(503), "GET", "/inner");
        expect(List.of(503), "GET", "/inner", "x-plan", "small");
        assertEquals(9, outer.remaining("ada"));
        assertEquals(List.of("closed"), warnings.stream().map(text -> text.split(":")[0]).toList());
    }

    @Test
    void wrongOptionsAreErrors() {
        FilterBuilder builder = RateLimitFilter.builder(limiter("1/day"));
        assertEquals("names", assertThrows(RateLimitException.class, () -> builder.names("a", "b").build()).field());
        Exception missing = assertThrows(NullPointerException.class, () -> builder.key(null).build());
        assertTrue(missing.getMessage().startsWith("key is null"));
        ClientOptions wrong = ClientOptions.behind("10.0.0.1/8");
        assertEquals(
                "trusted_proxies",
                assertThrows(RateLimitException.class, () -> RequestKey.byIp(wrong)).field());
    }
}
