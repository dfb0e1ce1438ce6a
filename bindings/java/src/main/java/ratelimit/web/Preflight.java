package ratelimit.web;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.stream.Stream;
import ratelimit.Decision;
import ratelimit.Key;
import ratelimit.Limiter;
import ratelimit.RateLimitException;

/**
 * CORS preflights. Anyone can forge one, so each counts under a key of its own, and is refunded if code inside the
 * limit answers it as CORS.
 */
final class Preflight {
    private static final byte[] FIRST_PART = "preflight".getBytes(StandardCharsets.UTF_8);
    /** A browser needs one of these headers to go on after a preflight. */
    private static final List<String> CORS_ANSWERS =
            List.of("Access-Control-Allow-Methods", "Access-Control-Allow-Headers");

    private Preflight() {}

    /** Returns whether a preflight may pass. If not, this sends the response. */
    static boolean passes(
            RateLimitFilter filter, HttpServletRequest request, HttpServletResponse response, Exchange exchange) {
        Charge charge;
        try {
            charge = check(filter, request, exchange);
        } catch (Exception error) {
            // The application's functions may need a user, which a preflight does not have.
            charge = null;
        }
        if (charge == null) {
            exchange.add(filter);
            return true;
        }
        // A header that is set already comes from an outer filter, and does not show who has answered.
        charge.awaitedCors = CORS_ANSWERS.stream().filter(name -> !response.containsHeader(name)).toList();
        exchange.add(charge);
        if (charge.isFree() || charge.isAllowed()) {
            return true;
        }
        exchange.deny(filter, response, List.of());
        // After a 429 the browser would not send its request. An outer CORS filter can complete this response.
        response.setStatus(HttpServletResponse.SC_OK);
        response.setContentType("text/plain");
        DenialResponse.forbidCaching(response);
        response.setContentLength(0);
        return false;
    }

    /** Returns the charge of a preflight, or null if it leaves no trace. */
    private static Charge check(RateLimitFilter filter, HttpServletRequest request, Exchange exchange) {
        FilterBuilder options = filter.options;
        if (options.isDryRun || options.skip.test(request)) {
            return null;
        }
        RequestKey source = filter.keySource(request, exchange);
        List<byte[]> parts = source.parts(request, filter);
        if (parts == null) {
            return null;
        }
        Limiter view = filter.view(request);
        // A ban stops preflights too. A client that is locked out must still be able to read its 429.
        if (!view.hasLockout()) {
            Key own = source.join(parts);
            Decision ban = view.peek(own, 1);
            if (ban.isBlocked()) {
                return new Charge(filter, view, own, ban);
            }
        }
        long cost = options.cost.applyAsLong(request);
        Key key = keyOf(parts);
        // A lockout would let one burst stop a browser for long.
        Decision decision = cost == 0 ? filter.denialOfFree(view, key, exchange) : view.checkWithoutLockout(key, cost);
        // The request that follows may have a row already, or a user with a larger plan.
        Decision.Kind kind = decision == null ? null : decision.kind();
        if (kind == Decision.Kind.SATURATED || kind == Decision.Kind.EXCEEDS_LIMIT && options.hasPlans) {
            return null;
        }
        Charge charge = new Charge(filter, view, key, decision);
        charge.isPreflight = true;
        return charge;
    }

    private static Key keyOf(List<byte[]> parts) {
        List<byte[]> all = new ArrayList<>(parts);
        all.add(0, FIRST_PART);
        return Key.parts(all);
    }

    /** Returns whether code inside the limit has answered the request of this charge as a preflight. */
    static boolean isAnswered(Charge charge, HttpServletResponse response) {
        return charge.awaitedCors != null
                && Math.max(charge.innerStatus, response.getStatus()) < HttpServletResponse.SC_MULTIPLE_CHOICES
                && charge.awaitedCors.stream().anyMatch(response::containsHeader);
    }

    /** Frees the place of a refunded preflight's key, which would otherwise count against the cap until a sweep. */
    static void forgetIfIdle(Charge charge) {
        if (!charge.isPreflight || !charge.view.capsKeys()) {
            return;
        }
        try {
            if (charge.view.usage(charge.key).stream().allMatch(usage -> usage.used() == 0 && !usage.blocked())) {
                charge.view.reset(charge.key);
            }
        } catch (RateLimitException storeFailed) {
            // The sweep removes the key.
        }
    }

    /** Returns whether a request is a CORS preflight as browsers send it: without a body or credentials. */
    static boolean matches(HttpServletRequest request) {
        return request.getMethod().equals("OPTIONS")
                && has(request, "Origin")
                && has(request, "Access-Control-Request-Method")
                && !has(request, "Cookie")
                && !has(request, "Authorization")
                && !announcesBody(request);
    }

    /** Leaves the input stream alone: after getInputStream, the servlet's getReader would throw. */
    private static boolean announcesBody(HttpServletRequest request) {
        return has(request, "Transfer-Encoding")
                || has(request, "Content-Type")
                || values(request, "Content-Length").anyMatch(length -> !length.matches("0+"));
    }

    private static boolean has(HttpServletRequest request, String header) {
        return values(request, header).findAny().isPresent();
    }

    private static Stream<String> values(HttpServletRequest request, String header) {
        return Collections.list(request.getHeaders(header)).stream().filter(value -> !value.isEmpty());
    }
}
