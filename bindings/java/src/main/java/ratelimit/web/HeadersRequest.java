package ratelimit.web;

import jakarta.servlet.AsyncContext;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletRequestWrapper;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletRequestWrapper;

/** Adds the rate limit headers in startAsync, before another thread can get the response, which is not thread-safe. */
final class HeadersRequest extends HttpServletRequestWrapper {
    private final HeadersResponse headers;

    private HeadersRequest(HttpServletRequest request, HeadersResponse headers) {
        super(request);
        this.headers = headers;
    }

    /**
     * Returns the request to pass on. This wrapper goes beneath all others, because applications cast a request, or the
     * one that it wraps, to their own class.
     */
    static HttpServletRequest wrap(HttpServletRequest request, HeadersResponse headers) {
        ServletRequestWrapper lowest = null;
        HttpServletRequest innermost = request;
        while (innermost instanceof ServletRequestWrapper wrapper
                && wrapper.getRequest() instanceof HttpServletRequest inner) {
            lowest = wrapper;
            innermost = inner;
        }
        HeadersRequest ours = new HeadersRequest(innermost, headers);
        if (lowest == null) {
            return ours;
        }
        lowest.setRequest(ours);
        return request;
    }

    @Override
    public AsyncContext startAsync() {
        headers.writeHeaders();
        return super.startAsync();
    }

    @Override
    public AsyncContext startAsync(ServletRequest request, ServletResponse response) {
        headers.writeHeaders();
        return super.startAsync(request, response);
    }
}
