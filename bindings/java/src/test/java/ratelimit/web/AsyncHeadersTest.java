package ratelimit.web;

import static org.junit.jupiter.api.Assertions.assertEquals;

import jakarta.servlet.AsyncContext;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.Filter;
import jakarta.servlet.FilterChain;
import jakarta.servlet.FilterRegistration;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.net.http.HttpResponse;
import java.util.EnumSet;
import java.util.List;
import org.junit.jupiter.api.Test;
import ratelimit.Limiter;

/** Who writes the headers of an async response. No test starts a thread, so the order of events is fixed. */
class AsyncHeadersTest extends WithTomcat {
    private static final List<String> POLICY = List.of("\"default\";q=1;w=86400");
    private static final FilterChain PLAIN_START = (request, response) -> request.startAsync();
    private static final FilterChain WRAPPED_START = (request, response) -> request.startAsync(request, response);

    private final Limiter limiter = limiter("1/day");
    private final FilterBuilder site = RateLimitFilter.builder(limiter).key(ADA);

    /** What the servlet's own thread does with the response. */
    private interface Responder {
        void respond(HttpServletResponse response) throws IOException;
    }

    /** Serves a servlet that starts an async request, and responds after the filter has returned. */
    private void serveAsync(FilterChain servlet, Responder responder) throws Exception {
        Filter filter = site.build();
        serve((request, response, chain) -> {
            filter.doFilter(request, response, servlet);
            AsyncContext later = request.getAsyncContext();
            responder.respond((HttpServletResponse) later.getResponse());
            later.complete();
        });
    }

    /** Commits the response, so that onComplete can add no header. */
    private static void stream(ServletResponse response) throws IOException {
        response.getWriter().print("later");
        response.flushBuffer();
    }

    private static List<String> policies(HttpResponse<String> response) {
        return response.headers().allValues("ratelimit-policy");
    }

    /** The server's headers are not thread-safe, and the servlet's own thread may be setting some. */
    @Test
    void theReturningFilterWritesNoHeader() throws Exception {
        serveAsync(PLAIN_START, response -> response.getWriter().print(response.getHeaderNames()));
        assertEquals("[]", ask("GET", "/").body());
    }

    @Test
    void theWrapperWritesThemBeforeTheBody() throws Exception {
        serveAsync(WRAPPED_START, AsyncHeadersTest::stream);
        assertEquals(POLICY, policies(ask("GET", "/")));
    }

    @Test
    void anAsyncDispatchWritesThemWithoutTheWrapper() throws Exception {
        serve(site.build(), (request, response, chain) -> stream(response));
        HttpResponse<String> response = ask("GET", "/dispatch");
        assertEquals("later", response.body());
        assertEquals(POLICY, policies(response));
    }

    @Test
    void anIncludeInAnAsyncDispatchDoesNotLoseThem() throws Exception {
        Filter page = (request, response, chain) -> {
            switch (request.getDispatcherType()) {
                case REQUEST -> request.startAsync(request, response).dispatch();
                case ASYNC -> request.getRequestDispatcher("/inner").include(request, response);
                default -> stream(response);
            }
        };
        start(context -> {
            FilterRegistration.Dynamic limit = context.addFilter("limit", site.build());
            limit.setAsyncSupported(true);
            limit.addMappingForUrlPatterns(EnumSet.complementOf(EnumSet.of(DispatcherType.ASYNC)), true, "/*");
            FilterRegistration.Dynamic application = context.addFilter("page", page);
            application.setAsyncSupported(true);
            application.addMappingForUrlPatterns(EnumSet.allOf(DispatcherType.class), true, "/*");
        });
        HttpResponse<String> response = ask("GET", "/");
        assertEquals("later", response.body());
        assertEquals(POLICY, policies(response));
    }

    @Test
    void onCompleteWritesThemIfNothingHasBeenSent() throws Exception {
        serveAsync(PLAIN_START, response -> response.setStatus(204));
        HttpResponse<String> response = ask("GET", "/");
        assertEquals(204, response.statusCode());
        assertEquals(POLICY, policies(response));
    }

    @Test
    void getWriterBeforeAPlainStartAsyncWritesThem() throws Exception {
        FilterChain servlet = (request, response) -> {
            response.getWriter();
            request.startAsync();
        };
        serveAsync(servlet, AsyncHeadersTest::stream);
        assertEquals(POLICY, policies(ask("GET", "/")));
    }

    @Test
    void aCharsetThatIsSetBeforeGetWriterEncodesTheBody() throws Exception {
        FilterChain servlet = (request, response) -> {
            response.setContentType("text/plain;charset=UTF-8");
            response.getWriter();
            request.startAsync();
        };
        serveAsync(servlet, response -> {
            response.getWriter().print("5 \u20ac");
            response.flushBuffer();
        });
        HttpResponse<String> response = ask("GET", "/");
        assertEquals("5 \u20ac", response.body());
        assertEquals(POLICY, policies(response));
    }

    @Test
    void getOutputStreamBeforeAPlainStartAsyncWritesThem() throws Exception {
        FilterChain servlet = (request, response) -> {
            response.getOutputStream();
            request.startAsync();
        };
        serveAsync(servlet, HttpServletResponse::flushBuffer);
        assertEquals(POLICY, policies(ask("GET", "/")));
    }

    @Test
    void anAsyncDenialHasItsStatusAndRetryAfterWithoutTheWrapper() throws Exception {
        limiter.check("ada");
        site.onDenied((request, response, decision) -> request.startAsync());
        serveAsync(PLAIN_START, AsyncHeadersTest::stream);
        HttpResponse<String> denied = ask("GET", "/");
        assertEquals(429, denied.statusCode());
        assertEquals(List.of("86400"), denied.headers().allValues("retry-after"));
    }

    @Test
    void anAsyncDenialKeepsItsRetryAfterAfterAReset() throws Exception {
        limiter.check("ada");
        site.onDenied((request, response, decision) -> {
            response.reset();
            response.setStatus(503);
            request.startAsync();
        });
        serveAsync(PLAIN_START, AsyncHeadersTest::stream);
        HttpResponse<String> denied = ask("GET", "/");
        assertEquals(503, denied.statusCode());
        assertEquals(List.of("86400"), denied.headers().allValues("retry-after"));
    }

    @Test
    void aSynchronousResponseWithoutABodyHasThem() throws Exception {
        serve(site.build(), (request, response, chain) -> ((HttpServletResponse) response).setStatus(204));
        assertEquals(POLICY, policies(ask("GET", "/inner")));
    }

    @Test
    void aResponseThatIsSentWithoutTheWrapperIsRefunded() throws Exception {
        site.refundIf(status -> status == 202);
        serveAsync(PLAIN_START, response -> {
            response.setStatus(202);
            stream(response);
        });
        expect(List.of(202), "GET", "/");
        // The refund follows the end of the response.
        for (int i = 0; i < 12_000 && limiter.remaining("ada") == 0; i++) {
            Thread.sleep(5);
        }
        assertEquals(1, limiter.remaining("ada"));
    }
}
