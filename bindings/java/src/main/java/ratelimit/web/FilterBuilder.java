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
    boolean countsPreflight;
    boolean isDryRun;
    Consumer<String> onWarning;

    /** What happens to a request without a key. */
    enum OnMissingKey {
        WARN,
        ALLOW,
        DENY
    }

    /** Sends the response to a refused request. */
    @FunctionalInterface
    public interface OnDenied {
        /** Sends the response. It has the refusal's status already, and the limits' fields are added to it. */
        void respond(HttpServletRequest request, HttpServletResponse response, Decision decision) throws IOException;
    }

    FilterBuilder(Limiter limiter) {
        this.limiter = limiter;
    }

    /** Sets what is limited. The default is the client's address, without proxies. */
    public FilterBuilder key(RequestKey key) {
        this.key = key;
        return this;
    }

    /** Sets what clients see as the names of the limiter's policies, one for each. The default is "default". */
    public FilterBuilder names(String... names) {
        this.names = List.of(names);
        return this;
    }

    /** Sets which fields responses have. */
    public FilterBuilder fields(FieldStyle fields) {
        this.fields = fields;
        return this;
    }

    /** Sets the status for new clients while the limiter is full: 429 (the default) or 503. */
    public FilterBuilder saturatedStatus(int status) {
        saturatedStatus = status;
        return this;
    }

    /** Computes how many permits a request takes. The default is 1. A request that costs 0 is not limited. */
    public FilterBuilder cost(ToLongFunction<HttpServletRequest> function) {
        cost = function;
        return this;
    }

    /**
     * Chooses the view of the limiter that decides about a request, from {@link Limiter#withLimits(String)}. If the
     * function returns null, the limiter itself decides.
     */
    public FilterBuilder view(Function<HttpServletRequest, Limiter> function) {
        view = Objects.requireNonNull(function, "view is null; leave it out to let the limiter itself decide");
        return this;
    }

    /** Does not limit the requests for which a function returns true. */
    public FilterBuilder skip(Predicate<HttpServletRequest> function) {
        skip = function;
        return this;
    }

    /**
     * Refunds a request after a response whose status passes the test. To count only failed logins, refund the status
     * that only a successful one has. If the test throws, there is a warning, and no refund.
     */
    public FilterBuilder refundIf(IntPredicate test) {
        return refundIfResponse(test == null ? null : response -> test.test(response.getStatus()));
    }

    /** Like {@link #refundIf}, where the status does not tell: as for a login that redirects after a failure too. */
    public FilterBuilder refundIfResponse(Predicate<HttpServletResponse> test) {
        refundIf = test;
        return this;
    }

    /** Answers refused requests with your own response. */
    public FilterBuilder onDenied(OnDenied function) {
        onDenied = function;
        return this;
    }

    /** Refuses requests without a key with 403. By default they are not limited, with one warning. */
    public FilterBuilder denyMissingKey() {
        onMissingKey = OnMissingKey.DENY;
        return this;
    }

    /** Says that requests without a key are meant to pass, so there is no warning. */
    public FilterBuilder allowMissingKey() {
        onMissingKey = OnMissingKey.ALLOW;
        return this;
    }

    /** With false every request passes and no function is called, as in tests. The options are still checked. */
    public FilterBuilder enabled(boolean isEnabled) {
        this.isEnabled = isEnabled;
        return this;
    }

    /** Limits CORS preflight requests too. By default they always pass and cost nothing. */
    public FilterBuilder countPreflight() {
        countsPreflight = true;
        return this;
    }

    /** Decides and counts, but refuses no request and sends no fields. Requests that would be refused are logged. */
    public FilterBuilder dryRun() {
        isDryRun = true;
        return this;
    }

    /** Sets the function that receives texts about probable mistakes, each once. The default writes them to the log. */
    public FilterBuilder onWarning(Consumer<String> function) {
        onWarning = function;
        return this;
    }

    /**
     * Makes the filter.
     *
     * @throws ratelimit.RateLimitException if a name or the status is wrong
     * @throws NullPointerException if the limiter, the key, the cost or the test of skip is null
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
