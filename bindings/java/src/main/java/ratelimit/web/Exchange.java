package ratelimit.web;

import jakarta.servlet.DispatcherType;
import jakarta.servlet.http.HttpServletResponse;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import ratelimit.AttachedLimit;
import ratelimit.Decision;
import ratelimit.Key;
import ratelimit.LimitedResponse;
import ratelimit.Limiter;

/** Collects the decisions for one request. The outermost filter creates it, and the inner ones add to it. */
final class Exchange {
    /** The request attribute that holds the exchange. */
    static final String NAME = "ratelimit.exchange";

    private static final List<String> LEGACY_HEADERS =
            List.of("x-ratelimit-limit", "x-ratelimit-remaining", "x-ratelimit-reset");

    private final List<Entry> entries = new ArrayList<>();
    /** The entries whose permits can still be refunded. */
    private final List<Entry> charges = new ArrayList<>();
    /** The entries whose permits were rolled back because an inner limit denied the request. */
    private final List<Entry> rolledBack = new ArrayList<>();

    private LimitedResponse denial;
    private boolean hasWrittenHeaders;

    /** One limit on the request. View, key and decision are null if it did not check the request. */
    private record Entry(RateLimitFilter filter, Limiter view, Key key, Decision decision) {}

    /** Records a limit that did not check the request. */
    void add(RateLimitFilter filter) {
        add(filter, null, null, null);
    }

    synchronized void add(RateLimitFilter filter, Limiter view, Key key, Decision decision) {
        Entry entry = new Entry(filter, view, key, decision);
        entries.add(entry);
        if (decision != null && decision.isAllowed()) {
            charges.add(entry);
        }
    }

    /**
     * Returns whether a filter must run again in a further dispatch. It must not if it has already decided, or for the
     * error page of a denial. A filter that skipped the request does run again, because the path has changed.
     */
    synchronized boolean reopen(RateLimitFilter filter, DispatcherType type) {
        boolean hasDecided = entries.stream().anyMatch(entry -> entry.filter == filter && entry.decision != null);
        if (hasDecided || type == DispatcherType.ERROR && denial != null) {
            return false;
        }
        entries.removeIf(entry -> entry.filter == filter);
        return true;
    }

    synchronized List<Decision> decisions() {
        return entries.stream().map(Entry::decision).filter(Objects::nonNull).toList();
    }

    /** Rolls back the permits of the outer limits, and returns the denial response. */
    synchronized LimitedResponse deny(HttpServletResponse response, List<byte[]> accept) {
        for (Entry charge : charges) {
            if (charge.filter.refund(charge.view, charge.key, charge.decision, null)) {
                rolledBack.add(charge);
            }
        }
        charges.clear();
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

    /** Applies each filter's refundIf to the handler's response. */
    synchronized void settle(HttpServletResponse response) {
        for (Entry charge : charges) {
            charge.filter.refund(charge.view, charge.key, charge.decision, response);
        }
        charges.clear();
    }

    /** Notes that the handler gave no response, so there is no refund. */
    synchronized void fail() {
        charges.clear();
    }

    /**
     * Adds our headers to the application's, which may have been proxied from an upstream server. Upstream RateLimit
     * items are kept after ours. Upstream legacy headers take precedence over ours, except in a denial. A
     * Retry-After from onDenied is kept.
     */
    synchronized void writeHeaders(HttpServletResponse response) {
        if (hasWrittenHeaders || entries.isEmpty()) {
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

    private LimitedResponse respond(List<byte[]> accept) {
        List<AttachedLimit> limits = new ArrayList<>(entries.size());
        for (Entry entry : entries) {
            Decision shown = rolledBack.contains(entry) ? afterRollback(entry.decision) : entry.decision;
            limits.add(entry.filter.shown(entry.view, shown));
        }
        LimitedResponse response = LimitedResponse.of(limits, accept);
        entries.get(entries.size() - 1).filter.warn(response.warning());
        return response;
    }

    /** Returns the decision with its cost among the remaining permits again. */
    private static Decision afterRollback(Decision taken) {
        if (taken.decidedBy() == Decision.Decider.NOBODY) {
            // The limit failed open: it took nothing, and its remaining permits are unknown.
            return taken;
        }
        return new Decision(
                taken.kind(),
                taken.policy(),
                taken.limit(),
                Math.min(taken.limit(), taken.remaining() + taken.cost()),
                taken.cost(),
                taken.reserved(),
                taken.resetAfterMs(),
                taken.retryAfterMs(),
                taken.atMs());
    }
}
