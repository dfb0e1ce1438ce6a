package ratelimit.web;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.IntPredicate;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;
import ratelimit.ClientOptions;
import ratelimit.Decision;
import ratelimit.FieldStyle;
import ratelimit.Limiter;

/** The options of a filter. Start with {@link RateLimitFilter#builder}. */
public final class FilterBuilder implements Cloneable {
    private final Limiter limiter;
    RequestKey key = RequestKey.byIp(ClientOptions.DEFAULT);
    List<String> names = List.of();
    FieldStyle fields = FieldStyle.STANDARD;
    int saturatedStatus = 429;
    ToLongFunction<HttpServletRequest> cost = request -> 1;
    Function<HttpServletRequest, Limiter> view = request -> null;
    Predicate<HttpServletRequest> skip = request -> false;
    Predicate<HttpServletResponse> refundIf;
    OnDenied onDenied;
    OnMissingKey onMissingKey = OnMissingKey.WARN;
    boolean isEnabled = true;
    boolean rollsBack = true;
    boolean hasOwnKey;
    boolean hasPlans;
    boolean countsPreflight;
    boolean isDryRun;
    Consumer<String> onWarning;

    /** What happens to a request without a key. */
    enum OnMissingKey {
        WARN,
        ALLOW,
        DENY
    }

    /** Writes a custom response to a denied request. */
    @FunctionalInterface
    public interface OnDenied {
        /**
         * Writes the response. The denial's status and {@code Cache-Control: no-store} are already set, and the rate
         * limit headers are added. A Retry-After or Cache-Control that this method sets replaces the denial's.
         */
        void respond(HttpServletRequest request, HttpServletResponse response, Decision decision) throws IOException;
    }

    FilterBuilder(Limiter limiter) {
        this.limiter = limiter;
    }

    /**
     * Selects which requests share a counter. The default is the client's IP address, behind the proxies of the nearest
     * outer filter that declares any.
     */
    public FilterBuilder key(RequestKey key) {
        this.key = key;
        hasOwnKey = true;
        return this;
    }

    /** Sets the policy names that clients see in headers, one per policy. The default is "default". */
    public FilterBuilder names(String... names) {
        this.names = List.of(names);
        return this;
    }

    /** Selects the rate limit headers of responses. */
    public FilterBuilder fields(FieldStyle fields) {
        this.fields = fields;
        return this;
    }

    /** Sets the status for new clients while the limiter is full: 429 (the default) or 503. */
    public FilterBuilder saturatedStatus(int status) {
        saturatedStatus = status;
        return this;
    }

    /**
     * Computes how many permits a request takes. The default is 1. A request that costs 0 is not limited, so if the
     * servlet will {@linkplain Settlement#settle settle} the cost, estimate at least 1.
     */
    public FilterBuilder cost(ToLongFunction<HttpServletRequest> function) {
        cost = function;
        return this;
    }

    /**
     * Selects the limits for a request, such as its customer's plan. The function returns a view from
     * {@link Limiter#withLimits(String)}, or null for the limiter's own limits.
     */
    public FilterBuilder view(Function<HttpServletRequest, Limiter> function) {
        view = Objects.requireNonNull(function, "view is null; leave it out to let the limiter itself decide");
        hasPlans = true;
        return this;
    }

    /** Exempts the requests for which the predicate is true. */
    public FilterBuilder skip(Predicate<HttpServletRequest> function) {
        skip = function;
        return this;
    }

    /**
     * Refunds a request after a response whose status passes the test. If the test throws, there is a warning, and no
     * refund. For a login, call the limiter around the password check instead: see "Protect a login" in the manual
     * (docs/languages/java.md).
     *
     * <p>The refund runs in the request's thread after the servlet has returned, or when an asynchronous response is
     * complete. A servlet that throws gets no refund. Inside another limit, the test gets the status that the outermost
     * limit sees. If a filter between them has replaced a status of 400 or above, both must pass.
     *
     * <p>After an asynchronous response, a virtual thread sends a refund to a network store in the background. Tomcat
     * holds a monitor at that point, so waiting would pin the thread.
     */
    public FilterBuilder refundIf(IntPredicate test) {
        return refundIfResponse(test == null ? null : response -> test.test(response.getStatus()));
    }

    /**
     * Refunds a request if its response passes the test. Use it when the status is not enough, as for a header that
     * marks a cached response. If the test throws, there is a warning, and no refund.
     */
    public FilterBuilder refundIfResponse(Predicate<HttpServletResponse> test) {
        refundIf = test;
        return this;
    }

    /**
     * Sets whether a request's permits are returned when an inner limit denies it. The default is true.
     *
     * <p>Pass false if this limit protects work that runs before the inner limit, such as checking a credential. The
     * denied request then counts here, and so do its retries. {@link #refundIf} does not see it.
     */
    public FilterBuilder rollBack(boolean rollsBack) {
        this.rollsBack = rollsBack;
        return this;
    }

    /**
     * Replaces the default response to denied requests. If the function writes nothing, the body is empty. It is not
     * called for the 403 of a request without a key.
     *
     * <p>Do not forward to the limited servlet from it: the outer limits have been rolled back, so they would not count
     * that work. To serve a request that is over the limit, use {@link #dryRun} and read
     * {@link RateLimitFilter#decisions} in the servlet.
     */
    public FilterBuilder onDenied(OnDenied function) {
        onDenied = function;
        return this;
    }

    /** Rejects requests without a key with 403. By default they pass unlimited, with one warning. */
    public FilterBuilder denyMissingKey() {
        onMissingKey = OnMissingKey.DENY;
        return this;
    }

    /** Lets requests without a key pass without the warning. */
    public FilterBuilder allowMissingKey() {
        onMissingKey = OnMissingKey.ALLOW;
        return this;
    }

    /** With false, passes every request through and calls no callback, as in tests. Options are still validated. */
    public FilterBuilder enabled(boolean isEnabled) {
        this.isEnabled = isEnabled;
        return this;
    }

    /**
     * Makes CORS preflights count like other requests. By default they have a counter of their own, and are free if
     * they have no key or one of your functions throws: see "Preflights" in the manual (docs/reference/http.md).
     */
    public FilterBuilder countPreflight() {
        countsPreflight = true;
        return this;
    }

    /**
     * Checks and counts requests, but denies none and sends no headers. Would-be denials are logged at level INFO, at
     * most one a second. If one of the functions throws, the request passes with a warning.
     */
    public FilterBuilder dryRun() {
        isDryRun = true;
        return this;
    }

    /** Sets the callback for warnings about probable misconfiguration, once each. By default they are logged. */
    public FilterBuilder onWarning(Consumer<String> function) {
        onWarning = function;
        return this;
    }

    /**
     * Creates the filter.
     *
     * @throws ratelimit.RateLimitException if a name or the status is invalid
     * @throws NullPointerException if the limiter, the key, the cost function or the skip predicate is null
     */
    public RateLimitFilter build() {
        Objects.requireNonNull(limiter, "limiter is null; write new Limiter(\"100/minute\")");
        Objects.requireNonNull(key, "key is null; leave it out to limit by address");
        Objects.requireNonNull(cost, "cost is null; leave it out to take one permit");
        Objects.requireNonNull(skip, "skip is null; leave it out to limit all requests");
        return new RateLimitFilter(limiter, clone());
    }

    /** Returns the same options, which later changes of this builder do not affect. */
    @Override
    protected FilterBuilder clone() {
        try {
            return (FilterBuilder) super.clone();
        } catch (CloneNotSupportedException impossible) {
            throw new AssertionError(impossible);
        }
    }
}
