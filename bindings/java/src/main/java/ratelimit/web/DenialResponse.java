package ratelimit.web;

import jakarta.servlet.http.HttpServletResponse;
import jakarta.servlet.http.HttpServletResponseWrapper;

/**
 * The response that onDenied writes. It already has the denial's Retry-After and Cache-Control, so adding one of those
 * must replace ours.
 */
final class DenialResponse extends HttpServletResponseWrapper {
    static final String RETRY_AFTER = "retry-after";
    private static final String CACHE_CONTROL = "cache-control";

    private final Exchange exchange;
    /** Whether onDenied has set Cache-Control. It can have several lines, so further ones are added as usual. */
    private boolean hasOwnCacheControl;

    DenialResponse(HttpServletResponse response, Exchange exchange) {
        super(response);
        this.exchange = exchange;
        forbidCaching(response);
    }

    /** Keeps a shared cache from replaying a denial to other clients, even if an outer filter has allowed that. */
    static void forbidCaching(HttpServletResponse response) {
        response.setHeader(CACHE_CONTROL, "no-store");
    }

    @Override
    public void reset() {
        super.reset();
        exchange.restoreRetryAfter(this);
        forbidCaching(this);
        hasOwnCacheControl = false;
    }

    @Override
    public void setHeader(String name, String value) {
        if (CACHE_CONTROL.equalsIgnoreCase(name)) {
            hasOwnCacheControl = true;
        }
        super.setHeader(name, value);
    }

    @Override
    public void addHeader(String name, String value) {
        if (RETRY_AFTER.equalsIgnoreCase(name) || CACHE_CONTROL.equalsIgnoreCase(name) && !hasOwnCacheControl) {
            setHeader(name, value);
        } else {
            super.addHeader(name, value);
        }
    }

    @Override
    public void addIntHeader(String name, int value) {
        addHeader(name, Integer.toString(value));
    }

    @Override
    public void addDateHeader(String name, long date) {
        if (RETRY_AFTER.equalsIgnoreCase(name)) {
            setDateHeader(name, date);
        } else {
            super.addDateHeader(name, date);
        }
    }
}
