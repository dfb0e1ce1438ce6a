package ratelimit.web;

import static org.junit.jupiter.api.Assertions.assertEquals;

import jakarta.servlet.AsyncContext;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.Filter;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletRequestWrapper;
import jakarta.servlet.http.HttpServletResponse;
import jakarta.servlet.http.HttpServletResponseWrapper;
import java.net.http.HttpResponse;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;

/** After startAsync, the response may belong to another thread. The tests record the order of events, so none races. */
class AsyncHeadersTest extends WithTomcat {
    private static final String SITE = "\"site\";q=9;w=86400";
    private static final String ROUTE = "\"route\";q=1;w=86400";
    private static final List<String> HEADERS_FIRST = List.of("ratelimit-policy", "ratelimit", "handed over");

    private final List<String> events = new CopyOnWriteArrayList<>();
    private final Filter site = RateLimitFilter.builder(limiter("9/day")).names("site").build();
    private final Filter route = RateLimitFilter.builder(limiter("1/day")).names("route").build();

    /** Records each header that is set. It completes the response last, so the client sees all events. */
    private final Filter recorder = (request, response, chain) -> {
        chain.doFilter(request, new HttpServletResponseWrapper((HttpServletResponse) response) {
            @Override
            public void setHeader(String name, String value) {
                events.add(name);
                super.setHeader(name, value);
            }
        });
        request.getAsyncContext().complete();
    };

    private final Filter handler = (request, response, chain) -> handOver(request);

    private void handOver(ServletRequest request) {
        request.startAsync();
        events.add("handed over");
    }

    private static List<String> policies(HttpResponse<String> response) {
        return response.headers().allValues("ratelimit-policy");
    }

    private static final class OwnRequest extends HttpServletRequestWrapper {
        OwnRequest(ServletRequest request) {
            super((HttpServletRequest) request);
        }
    }

    @Test
    void theHeadersAreSetWhenStartAsyncReturns() throws Exception {
        serve(recorder, site, handler);
        assertEquals(List.of(SITE), policies(ask("GET", "/inner")));
        assertEquals(HEADERS_FIRST, events);
    }

    @Test
    void theHeadersAreSetWhenStartAsyncWithArgumentsReturns() throws Exception {
        serve(recorder, site, (request, response, chain) -> {
            request.startAsync(request, response);
            events.add("handed over");
        });
        assertEquals(List.of(SITE), policies(ask("GET", "/inner")));
        assertEquals(HEADERS_FIRST, events);
    }

    @Test
    void twoFiltersSetTheirHeadersOnce() throws Exception {
        serve(recorder, site, route, handler);
        assertEquals(List.of(SITE + ", " + ROUTE), policies(ask("GET", "/inner")));
        assertEquals(HEADERS_FIRST, events);
    }

    @Test
    void anApplicationCanCastTheRequestToItsOwnWrappers() throws Exception {
        Filter wrapper = (request, response, chain) -> chain.doFilter(new OwnRequest(request), response);
        serve(recorder, wrapper, wrapper, site, (request, response, chain) -> {
            OwnRequest outer = (OwnRequest) request;
            OwnRequest inner = (OwnRequest) outer.getRequest();
            handOver(inner);
        });
        assertEquals(List.of(SITE), policies(ask("GET", "/inner")));
        assertEquals(HEADERS_FIRST, events);
    }

    @Test
    void theHeadersAreSetBeforeTheChainIfAnEarlierFilterHasCalledStartAsync() throws Exception {
        Filter starter = (request, response, chain) -> {
            request.startAsync();
            chain.doFilter(request, response);
        };
        serve(recorder, starter, site, (request, response, chain) -> events.add("handed over"));
        assertEquals(List.of(SITE), policies(ask("GET", "/inner")));
        assertEquals(HEADERS_FIRST, events);
    }

    @Test
    void onDeniedCanRespondFromAnotherThread() throws Exception {
        Filter delaying = RateLimitFilter.builder(limiter("0/day"))
                .onDenied((request, response, decision) -> handOver(request))
                .build();
        serve(recorder, delaying);
        HttpResponse<String> denied = ask("GET", "/inner");
        assertEquals(429, denied.statusCode());
        assertEquals(1, policies(denied).size());
        assertEquals("handed over", events.get(events.size() - 1));
    }

    @Test
    void aFilterAfterStartAsyncSetsHeadersOnlyForADenial() throws Exception {
        Filter starter = (request, response, chain) -> {
            handOver(request);
            chain.doFilter(request, response);
        };
        serve(recorder, site, starter, route);
        assertEquals(List.of(SITE), policies(ask("GET", "/inner")));
        assertEquals(HEADERS_FIRST, events);
        assertIsDeniedByRoute(ask("GET", "/inner"));
    }

    @Test
    void aDenialInAnAsyncDispatchKeepsItsHeaders() throws Exception {
        Filter dispatcher = (request, response, chain) -> {
            if (request.getDispatcherType() == DispatcherType.ASYNC) {
                chain.doFilter(request, response);
                return;
            }
            AsyncContext later = request.startAsync();
            events.add(((HttpServletResponse) response).getHeader("ratelimit-policy"));
            later.dispatch();
        };
        serve(site, dispatcher, route);
        HttpResponse<String> allowed = ask("GET", "/inner");
        assertEquals("hello", allowed.body());
        assertEquals(List.of(SITE), policies(allowed));
        assertEquals(List.of(SITE), events);
        assertIsDeniedByRoute(ask("GET", "/inner"));
    }

    private static void assertIsDeniedByRoute(HttpResponse<String> response) {
        assertEquals(429, response.statusCode());
        assertEquals(List.of("86400"), response.headers().allValues("retry-after"));
        assertEquals(List.of(SITE + ", " + ROUTE), policies(response));
    }
}
