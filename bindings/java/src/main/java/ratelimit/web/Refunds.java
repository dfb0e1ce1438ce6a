package ratelimit.web;

import jakarta.servlet.http.HttpServletResponse;
import jakarta.servlet.http.HttpServletResponseWrapper;
import java.util.function.Consumer;
import ratelimit.Limiter;

/** Rolls back and refunds the charges of one filter. An error becomes a warning, so that the response is kept. */
final class Refunds {
    private final FilterBuilder options;
    private final RefundHandoff handoff;
    private final Consumer<String> warn;

    Refunds(Limiter limiter, FilterBuilder options, Consumer<String> warn) {
        this.options = options;
        this.warn = warn;
        handoff = new RefundHandoff(limiter);
    }

    /** Handles the denial of an inner limit. Returns whether the permits were returned. */
    boolean rollBack(Charge charge) {
        if (!options.rollsBack) {
            return false;
        }
        try {
            charge.view.undo(charge.key, charge.decision);
            Preflight.forgetIfIdle(charge);
            return true;
        } catch (RuntimeException error) {
            warnOfFailure(error);
            return false;
        }
    }

    /** Refunds if the handler's response passes refundIf, or answers a preflight. */
    void refundByResponse(Exchange exchange, Charge charge, HttpServletResponse response, boolean holdsMonitor) {
        try {
            // Always on this thread: the server recycles the response afterwards.
            if (!Preflight.isAnswered(charge, response)
                    && (options.refundIf == null || !deservesRefund(charge, response))) {
                return;
            }
            // Another thread may have corrected the charge while refundIf ran.
            if (!exchange.markRefunded(charge)) {
                return;
            }
            if (holdsMonitor && handoff.isNeeded(charge.view)) {
                RefundHandoff.start(() -> refund(charge));
            } else {
                refund(charge);
            }
        } catch (RuntimeException error) {
            warnOfFailure(error);
        }
    }

    /** If outer code has replaced an error status, refundIf must accept that too, or wrong passwords could be free. */
    private boolean deservesRefund(Charge charge, HttpServletResponse response) {
        int status = charge.innerStatus;
        if (status < HttpServletResponse.SC_BAD_REQUEST || status == response.getStatus()) {
            return options.refundIf.test(response);
        }
        HttpServletResponse replaced = new HttpServletResponseWrapper(response) {
            @Override
            public int getStatus() {
                return status;
            }
        };
        return options.refundIf.test(replaced) && options.refundIf.test(response);
    }

    void refund(Charge charge) {
        try {
            charge.view.refund(charge.key, charge.decision);
            Preflight.forgetIfIdle(charge);
        } catch (RuntimeException error) {
            warnOfFailure(error);
        }
    }

    private void warnOfFailure(RuntimeException error) {
        warn.accept("refund_failed: the request was not refunded: " + error
                + "; refundIf must not throw, and the limiter must stay open until the server has stopped");
    }
}
