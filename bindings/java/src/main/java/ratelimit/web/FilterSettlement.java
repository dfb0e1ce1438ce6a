package ratelimit.web;

import java.util.Objects;
import ratelimit.Decision;
import ratelimit.Limiter;

/** Corrects a filter's charges. It looks them up at each call, because a further dispatch can replace one. */
final class FilterSettlement implements Settlement {
    private static final long MAX_COST = 0xFFFF_FFFFL;

    private final RateLimitFilter filter;
    private final Exchange exchange;

    FilterSettlement(RateLimitFilter filter, Exchange exchange) {
        this.filter = filter;
        this.exchange = exchange;
    }

    @Override
    public void settle(long cost) {
        validate(cost);
        for (Charge charge : exchange.chargesOf(filter)) {
            Charge.State before = exchange.markCorrected(charge);
            if (before.isOpen()) {
                settle(charge, before == Charge.State.REFUNDED ? null : charge.decision, cost);
            }
        }
    }

    /** Without an estimate, the request is charged the whole cost. */
    private void settle(Charge charge, Decision estimate, long cost) {
        if (cost == 0 && (estimate == null || !estimate.isAllowed())) {
            return;
        }
        if (charge.isFree()) {
            filter.estimatesZero = true;
        }
        try {
            limiterOf(charge).settleOrCharge(charge.key, estimate, cost);
        } catch (RuntimeException error) {
            filter.warn("refund_failed: the request was not settled: " + error);
        }
    }

    @Override
    public void refund() {
        for (Charge charge : exchange.chargesOf(filter)) {
            Charge.State before = exchange.markCorrected(charge);
            if (before.isOpen() && before != Charge.State.REFUNDED && charge.isAllowed()) {
                filter.refunds.refund(charge);
            }
        }
    }

    @Override
    public void reset() {
        for (Charge charge : exchange.chargesOf(filter)) {
            // A later refund would release the permits of newer requests.
            exchange.markCorrected(charge);
            try {
                limiterOf(charge).reset(charge.key);
            } catch (RuntimeException error) {
                filter.warn("reset_failed: the request's key was not reset: " + error);
            }
        }
    }

    /** A pass at a cost of 0 has no view if it came after this object was created. */
    private Limiter limiterOf(Charge charge) {
        return Objects.requireNonNullElse(charge.view, filter.limiter);
    }

    /** Throws what a limiter's settle would throw for this cost, also if there is nothing to settle. */
    private static void validate(long cost) {
        if (cost < 0 || cost > MAX_COST) {
            try (Limiter probe = new Limiter("1/day")) {
                probe.settle("any", probe.check("any"), cost);
            }
        }
    }
}
