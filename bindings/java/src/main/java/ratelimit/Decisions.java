package ratelimit;

import java.io.Serializable;
import java.util.List;
import java.util.Optional;

/**
 * The result of checking several limiters. Either every request was allowed, or none took permits.
 *
 * <p>It is serializable. For JSON, write {@link #decisions}: most mappers need an adapter for {@link Optional}.
 *
 * @param decisions one decision per request; empty after a denial
 * @param refusal the denial with the longest wait; empty if all were allowed
 * @param index the position of the request that this denial belongs to; -1 if all were allowed
 */
public record Decisions(List<Decision> decisions, Optional<Decision> refusal, int index) implements Serializable {
    /** Returns whether the permits of all requests were taken. */
    public boolean isAllowed() {
        return refusal.isEmpty();
    }

    private Object writeReplace() {
        return new Serialized(List.copyOf(decisions), refusal.orElse(null), index);
    }

    /** The serialized form, because an Optional is not serializable. */
    private record Serialized(List<Decision> decisions, Decision refusal, int index) implements Serializable {
        private Object readResolve() {
            return new Decisions(decisions, Optional.ofNullable(refusal), index);
        }
    }
}
