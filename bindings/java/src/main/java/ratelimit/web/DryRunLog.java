package ratelimit.web;

import jakarta.servlet.http.HttpServletRequest;
import java.util.concurrent.TimeUnit;

/** Logs the would-be denials of one limit, at most one a second. It leaves out the key, which can be a secret. */
final class DryRunLog {
    private static final long INTERVAL_NS = TimeUnit.SECONDS.toNanos(1);
    private static final System.Logger LOGGER = System.getLogger("ratelimit");

    private long lastNs = System.nanoTime() - INTERVAL_NS;
    private long omitted;

    synchronized void write(String reason, String name, HttpServletRequest request) {
        if (System.nanoTime() - lastNs < INTERVAL_NS) {
            omitted++;
            return;
        }
        // The URI is still percent-encoded. A path parameter can hold the session's id.
        String path = request.getRequestURI().replaceAll(";[^/]*", "");
        String more = omitted > 0 ? "; " + omitted + " more since the last line" : "";
        lastNs = System.nanoTime();
        omitted = 0;
        LOGGER.log(
                System.Logger.Level.INFO,
                "dry_run: a request would have been refused: %s; limit \"%s\", %s %.200s%s"
                        .formatted(reason, name, request.getMethod(), path, more));
    }
}
