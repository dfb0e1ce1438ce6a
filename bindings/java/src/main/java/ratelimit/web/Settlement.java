package ratelimit.web;

/**
 * Corrects what one filter has charged one request. Get it from {@link RateLimitFilter#settlement}.
 *
 * <p>It is thread-safe, and holds no reference to the request, so it also works after the response. Only the first
 * {@code settle} or {@code refund} of a request has an effect, and it overrides {@link FilterBuilder#refundIf}. The
 * headers show the decision before the correction.
 *
 * <p>The methods do nothing if the filter did not check the request, as when it was skipped or had no key. After an
 * inner filter's denial, {@code settle} and {@code refund} do nothing either. All three block until the store replies,
 * and do not throw if it has failed or the limiter is closed.
 */
public interface Settlement {
    /**
     * Replaces the request's estimated cost with its true cost, by charging or releasing the difference. If
     * {@link FilterBuilder#refundIf} has already refunded the request, it charges the whole cost.
     *
     * <p>Give the filter a {@linkplain FilterBuilder#cost cost} of at least 1. A request that costs 0 passes a used-up
     * limit, until this filter has settled such a request at a higher cost.
     *
     * @param cost the true cost in permits, from 0 to 2<sup>32</sup> - 1
     * @throws ratelimit.RateLimitException if the cost is out of range
     */
    void settle(long cost);

    /** Releases the request's permits, unless their window has ended. */
    void refund();

    /**
     * Forgets the key that the request was checked with, and lifts its block. After a login, reset only a key that
     * identifies exactly the authenticated account, never an address alone.
     *
     * <p>It also works after {@code settle} or {@code refund}. Afterwards, those two, {@code refundIf} and rollbacks do
     * nothing for this request and filter.
     */
    void reset();
}
