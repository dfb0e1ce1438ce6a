package ratelimit;

import java.util.List;
import java.util.Optional;

/**
 * The result of checking several limiters. Either every request was allowed, or none took permits.
 *
 * @param decisions one decision per request; empty after a denial
 * @param refusal the denial with the longest wait; empty if all were allowed
 * @param index the position of the request that this denial belongs to; -1 if all were allowed
 */
public record Decisions(List<Decision> decisions, Optional<Decision> refusal, int index) {
    /** Returns whether the permits of all requests were taken. */
    public boolean isAllowed() {
        return refusal.isEmpty();
    }
}
