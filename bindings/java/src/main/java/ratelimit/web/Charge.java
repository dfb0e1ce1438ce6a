package ratelimit.web;

import java.util.List;
import ratelimit.Decision;
import ratelimit.Key;
import ratelimit.Limiter;

/** What one limit has decided about a request, and what has become of its permits. Its exchange guards it. */
final class Charge {
    enum State {
        /** The request holds permits that can still be rolled back, or refunded because of its response. */
        HELD,
        /** Only the handler can still change the cost: the request has ended, or has passed without taking permits. */
        KEPT,
        /** The response has earned a refund. The handler can still settle, which charges the whole cost. */
        REFUNDED,
        /** The handler has settled, refunded or reset it. */
        CORRECTED,
        /** This limit or an inner one has denied the request, and nothing was rolled back. */
        DENIED,
        /** An inner limit has denied the request, and the permits were returned. */
        ROLLED_BACK;

        /** Returns whether the handler can still settle or refund. */
        boolean isOpen() {
            return this == HELD || this == KEPT || this == REFUNDED;
        }
    }

    final RateLimitFilter filter;
    /** Null if the limit did not check the request. After a cost of 0, null until a handler asks for a settlement. */
    volatile Limiter view;
    /** Null if the limit did not check the request. */
    final Key key;
    /** Null if the limit did not check the request, or the request costs 0. */
    final Decision decision;
    /** Tells apart the items of a batch that pass one filter in parallel. */
    final Thread thread = Thread.currentThread();

    State state;
    /** The status with which the chain behind an inner filter has returned, or 0. The final status can differ. */
    int innerStatus;
    /** Whether the key is that of the client's preflights. */
    boolean isPreflight;
    /** Whether the request cost 0, and the filter is running again in a further dispatch. */
    boolean isReopened;
    /** The headers by which inner code can answer a preflight: those that outer code had not set. Else null. */
    List<String> awaitedCors;

    Charge(RateLimitFilter filter, Limiter view, Key key, Decision decision) {
        this.filter = filter;
        this.view = view;
        this.key = key;
        this.decision = decision;
        if (isAllowed()) {
            state = State.HELD;
        } else {
            state = decision == null || filter.isDryRun() ? State.KEPT : State.DENIED;
        }
    }

    /** Returns whether the request has passed at a cost of 0. */
    boolean isFree() {
        return key != null && decision == null;
    }

    boolean isAllowed() {
        return decision != null && decision.isAllowed();
    }

    /** Returns whether both have checked the request against one counter. */
    boolean hasSameCounter(Charge other) {
        return decision != null && other.decision != null && key.equals(other.key) && view.sharesCounters(other.view);
    }

    /** Returns the decision as the headers show it: after a rollback, with its cost among the remaining permits. */
    Decision shown() {
        // A limit that failed open took nothing, and its remaining permits are unknown.
        if (state != State.ROLLED_BACK || decision.decidedBy() == Decision.Decider.NOBODY) {
            return decision;
        }
        return new Decision(
                decision.kind(),
                decision.policy(),
                decision.limit(),
                Math.min(decision.limit(), decision.remaining() + decision.cost()),
                decision.cost(),
                decision.reserved(),
                decision.resetAfterMs(),
                decision.retryAfterMs(),
                decision.atMs());
    }
}
