package ratelimit.web;

import jakarta.servlet.DispatcherType;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import ratelimit.AttachedLimit;
import ratelimit.Decision;
import ratelimit.LimitedResponse;

/**
 * Collects the decisions for one request. The outermost filter creates it, and the inner ones add to it.
 *
 * <p>No synchronized method may wait for a store: before Java 24, that pins a virtual thread to its carrier.
 */
final class Exchange {
    /** The request attribute that holds the exchange. */
    static final String NAME = "ratelimit.exchange";

    private static final List<String> LEGACY_HEADERS =
            List.of("x-ratelimit-limit", "x-ratelimit-remaining", "x-ratelimit-reset");

    private final List<Charge> charges = new ArrayList<>();

    private LimitedResponse denial;
    private boolean hasWrittenHeaders;
    private volatile Proxies proxies;

    /** The key with the proxies that the nearest outer filter has declared, and the peer that this filter saw. */
    private record Proxies(RequestKey key, String peer) {}

    void declareProxies(RequestKey key, HttpServletRequest request) {
        proxies = new Proxies(key, request.getRemoteAddr());
    }

    /**
     * Returns the key with the declared proxies, or else {@code fallback}. A filter that has changed the peer since,
     * such as RemoteIpFilter, has already found the client.
     */
    RequestKey inheritedKey(HttpServletRequest request, RequestKey fallback) {
        Proxies declared = proxies;
        return declared != null && Objects.equals(declared.peer, request.getRemoteAddr()) ? declared.key : fallback;
    }

    /** Records a limit that did not check the request. */
    void add(RateLimitFilter filter) {
        add(new Charge(filter, null, null, null));
    }

    synchronized void add(Charge charge) {
        Charge free = reopenedCharge(charge.filter);
        if (free != null) {
            free.isReopened = false;
            if (charge.decision == null) {
                return;
            }
            charges.remove(free);
        }
        for (Charge outer : charges) {
            if (outer.filter.isDryRun() != charge.filter.isDryRun() && outer.hasSameCounter(charge)) {
                (outer.filter.isDryRun() ? outer : charge).filter.warnOfSharedCounters();
            }
        }
        charges.add(charge);
    }

    /**
     * Returns whether a filter must run again in a further dispatch. It must not if it has already decided or been
     * settled, or for the error page of a denial. If the request was skipped or cost 0, the filter does run again,
     * because the path has changed. A charge of 0 stays for the handler to settle, unless a decision replaces it.
     */
    synchronized boolean reopen(RateLimitFilter filter, DispatcherType type) {
        List<Charge> own = chargesOf(filter);
        boolean hasCounted = own.stream().anyMatch(charge -> !charge.isFree() || !charge.state.isOpen());
        if (hasCounted || type == DispatcherType.ERROR && denial != null) {
            return false;
        }
        charges.removeIf(charge -> charge.filter == filter && !charge.isFree());
        own.forEach(charge -> charge.isReopened = true);
        return true;
    }

    /** Returns the charge of 0 with which the request has passed this filter in an earlier dispatch, or null. */
    synchronized Charge reopenedCharge(RateLimitFilter filter) {
        for (Charge charge : charges) {
            if (charge.filter == filter && charge.isReopened) {
                return charge;
            }
        }
        return null;
    }

    /** Returns a charge for each time that the filter has checked the request, or let it pass at a cost of 0. */
    synchronized List<Charge> chargesOf(RateLimitFilter filter) {
        return charges.stream().filter(charge -> charge.filter == filter && charge.key != null).toList();
    }

    /** Marks a charge as corrected by the handler, if it is open. Returns the state that it had. */
    synchronized Charge.State markCorrected(Charge charge) {
        Charge.State before = charge.state;
        if (before.isOpen()) {
            charge.state = Charge.State.CORRECTED;
        }
        return before;
    }

    /** Marks a charge as refunded because of the response. Returns false if the handler has corrected it. */
    synchronized boolean markRefunded(Charge charge) {
        if (charge.state != Charge.State.KEPT) {
            return false;
        }
        charge.state = Charge.State.REFUNDED;
        return true;
    }

    synchronized List<Decision> decisions() {
        return charges.stream().map(charge -> charge.decision).filter(Objects::nonNull).toList();
    }

    /** Notes the status with which the chain behind an inner filter has returned. */
    synchronized void noteStatus(RateLimitFilter filter, int status) {
        for (Charge charge : charges) {
            if (charge.filter == filter && charge.thread == Thread.currentThread() && charge.innerStatus == 0) {
                charge.innerStatus = status;
            }
        }
    }

    private synchronized boolean hasAllowed(RateLimitFilter filter) {
        return charges.stream().anyMatch(charge -> charge.filter == filter && (charge.isAllowed() || charge.isFree()));
    }

    /**
     * Rolls back the permits of the outer limits, and returns the denial response. Nothing is rolled back if the filter
     * has allowed the request before, as for an earlier item of a batch, because that work has run.
     */
    LimitedResponse deny(RateLimitFilter filter, HttpServletResponse response, List<byte[]> accept) {
        if (hasAllowed(filter)) {
            endHeld(Charge.State.KEPT);
        } else {
            for (Charge charge : endHeld(Charge.State.DENIED)) {
                if (charge.filter.refunds.rollBack(charge)) {
                    markRolledBack(charge);
                }
            }
        }
        return recordDenial(response, accept);
    }

    private synchronized void markRolledBack(Charge charge) {
        charge.state = Charge.State.ROLLED_BACK;
    }

    private synchronized LimitedResponse recordDenial(HttpServletResponse response, List<byte[]> accept) {
        denial = respond(accept);
        denial.fields().forEach((name, value) -> {
            // An earlier dispatch may have set the headers of an allowed request. Retry-After is always set now, so
            // that onDenied can replace it.
            if (hasWrittenHeaders || name.equals(DenialResponse.RETRY_AFTER)) {
                response.setHeader(name, value);
            }
        });
        return denial;
    }

    /** Sets the denial's Retry-After again after a reset, because an async response may be sent before writeHeaders. */
    synchronized void restoreRetryAfter(HttpServletResponse response) {
        String value = denial.fields().get(DenialResponse.RETRY_AFTER);
        if (value != null && !hasWrittenHeaders) {
            response.setHeader(DenialResponse.RETRY_AFTER, value);
        }
    }

    /** Applies each filter's refundIf to the handler's response. */
    void finish(HttpServletResponse response, boolean holdsMonitor) {
        for (Charge charge : endHeld(Charge.State.KEPT)) {
            charge.filter.refunds.refundByResponse(this, charge, response, holdsMonitor);
        }
    }

    /** Refunds an answered preflight before its headers are sent, after which the browser sends its request. */
    void refundAnswered(HttpServletResponse response) {
        for (Charge charge : endAnswered(response)) {
            charge.filter.refunds.refundByResponse(this, charge, response, false);
        }
    }

    private synchronized List<Charge> endAnswered(HttpServletResponse response) {
        List<Charge> answered = new ArrayList<>();
        for (Charge charge : charges) {
            if (charge.state == Charge.State.HELD && Preflight.isAnswered(charge, response)) {
                charge.state = Charge.State.KEPT;
                answered.add(charge);
            }
        }
        return answered;
    }

    /** Notes that the handler gave no response, so there is no refund. */
    void fail() {
        endHeld(Charge.State.KEPT);
    }

    /** Moves the held charges to another state, and returns them. So only one caller can release a charge's permits. */
    private synchronized List<Charge> endHeld(Charge.State next) {
        List<Charge> held = new ArrayList<>(charges.size());
        for (Charge charge : charges) {
            if (charge.state == Charge.State.HELD) {
                charge.state = next;
                held.add(charge);
            }
        }
        return held;
    }

    /**
     * Adds our headers to the application's, which may have been proxied from an upstream server. Upstream RateLimit
     * items are kept after ours. Upstream legacy headers take precedence over ours, except in a denial. A
     * Retry-After from onDenied is kept.
     */
    synchronized void writeHeaders(HttpServletResponse response) {
        if (hasWrittenHeaders || charges.isEmpty()) {
            return;
        }
        hasWrittenHeaders = true;
        Map<String, String> fields = (denial != null ? denial : respond(List.of())).fields();
        boolean keepsLegacy = denial == null && LEGACY_HEADERS.stream().anyMatch(response::containsHeader);
        fields.forEach((name, value) -> {
            if (name.startsWith("ratelimit")) {
                response.setHeader(name, join(value, response.getHeaders(name)));
            } else if (name.equals(DenialResponse.RETRY_AFTER)) {
                response.setHeader(name, Objects.requireNonNullElse(response.getHeader(name), value));
            } else if (!(keepsLegacy && LEGACY_HEADERS.contains(name))) {
                response.setHeader(name, value);
            }
        });
    }

    private static String join(String ours, Collection<String> theirs) {
        StringBuilder joined = new StringBuilder(ours);
        theirs.stream().filter(line -> !line.isBlank()).forEach(line -> joined.append(", ").append(line));
        return joined.toString();
    }

    /** A dry run is absent from the headers, so it takes no name there. */
    private LimitedResponse respond(List<byte[]> accept) {
        List<AttachedLimit> limits = new ArrayList<>(charges.size());
        for (Charge charge : charges) {
            if (!charge.filter.isDryRun()) {
                limits.add(charge.filter.shown(charge.view, charge.shown()));
            }
        }
        LimitedResponse response = LimitedResponse.of(limits, accept);
        charges.get(charges.size() - 1).filter.warn(response.warning());
        return response;
    }
}
