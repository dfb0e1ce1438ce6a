package ratelimit.web;

import jakarta.servlet.http.HttpServletRequest;
import java.util.Collections;
import java.util.stream.Stream;

/** Tells a browser's CORS preflight from a request that is only labelled as one. */
final class Preflight {
    private Preflight() {}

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
