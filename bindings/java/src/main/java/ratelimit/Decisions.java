package ratelimit;

import java.util.List;
import java.util.Optional;

/**
 * The answer to several requests: all are allowed, or none has taken permits.
 *
 * @param decisions the decision of each request; empty after a refusal
 * @param refusal the refusal with the longest wait
 * @param index the index of the request with that refusal; -1 if all are allowed
 */
public record Decisions(List<Decision> decisions, Optional<Decision> refusal, int index) {
    /** Returns whether the permits of all requests were taken. */
    public boolean isAllowed() {
        return refusal.isEmpty();
    }
}
