package ratelimit;

import com.sun.jna.Pointer;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * What the limits contribute to an HTTP response: headers, and for a denial the status and body. Use it to write your
 * own middleware; {@code ratelimit.web} has a servlet filter. The result is the same in every language.
 *
 * @param fields the headers to set, whether the request is allowed or denied. Names are in lower case
 * @param status the HTTP status of a denial, or 0 if the request is allowed
 * @param contentType the content type of a denial
 * @param body the body of a denial
 * @param warning a message to log once; usually empty
 */
public record LimitedResponse(
        Map<String, String> fields, int status, String contentType, String body, String warning) {
    private static final int SIZE = 40;

    /** Passed to {@link #refunds} in place of a status when an inner limit denied the request. */
    public static final int REFUSED_WITHIN = -1;

    /**
     * Builds the response for all limits on a request's route.
     *
     * @param limits outermost first; only the last one with a decision can be a denial
     * @param accept the values of the request's Accept header
     * @throws RateLimitException if a name, a status or a policy is invalid
     */
    public static LimitedResponse of(List<AttachedLimit> limits, List<byte[]> accept) {
        Scratch scratch = Scratch.begin();
        long array = AttachedLimit.write(scratch, limits);
        long lines = scratch.putParts(accept);
        long needed = scratch.result(8 + SIZE);
        long[] numbers = limits.stream().mapToLong(AttachedLimit::saturatedStatus).toArray();
        RateLimitException.check(
                Library.ratelimit_http_respond(
                        array, limits.size(), lines, accept.size(), 0, 0, needed, needed + 8),
                numbers);
        long room = scratch.getLong(0);
        long response = scratch.result(SIZE + room);
        RateLimitException.check(Library.ratelimit_http_respond(
                array, limits.size(), lines, accept.size(), response + SIZE, room, 0, response));
        Map<String, String> fields = new LinkedHashMap<>();
        for (String line : scratch.getText(SIZE).split("\r\n")) {
            int colon = line.indexOf(": ");
            if (colon > 0) {
                fields.put(line.substring(0, colon), line.substring(colon + 2));
            }
        }
        return new LimitedResponse(
                fields,
                scratch.getInt(0),
                new Pointer(scratch.getLong(8)).getString(0),
                scratch.getText((int) (scratch.getLong(24) - response)),
                scratch.getText((int) (scratch.getLong(32) - response)));
    }

    /** Builds the response that denies a request without a key. */
    public static LimitedResponse missingKey(List<byte[]> accept) {
        Scratch scratch = Scratch.begin();
        long lines = scratch.putParts(accept);
        long length = scratch.result(24);
        RateLimitException.check(Library.ratelimit_http_refusal(
                0, lines, accept.size(), length + 8, length + 16, 0, 0, length));
        long room = scratch.getLong(0) + 1;
        long status = scratch.result(16 + room);
        RateLimitException.check(Library.ratelimit_http_refusal(
                0, lines, accept.size(), status, status + 8, status + 16, room, 0));
        String contentType = new Pointer(scratch.getLong(8)).getString(0);
        return new LimitedResponse(Map.of(), scratch.getInt(0), contentType, scratch.getText(16), "");
    }

    /** Returns the key for a header with these values: the first non-empty one, trimmed. Empty if there is none. */
    public static byte[] headerKey(List<byte[]> lines) {
        Scratch scratch = Scratch.begin();
        long parts = scratch.putParts(lines);
        // The capacity that ratelimit.h guarantees to be enough.
        long room = lines.stream().mapToLong(line -> line.length + 2L).sum();
        long length = scratch.result(8 + room);
        RateLimitException.check(
                Library.ratelimit_http_header_key(parts, lines.size(), length + 8, room, length));
        return scratch.getBytes(8, (int) scratch.getLong(0));
    }

    /**
     * Returns whether to refund a request after its response: if the status is in one of the ranges, and always if an
     * inner limit denied it.
     *
     * @param ranges pairs of the first and the last status
     * @param status the status of the response, 0 if there was none, or {@link #REFUSED_WITHIN}
     */
    public static boolean refunds(List<int[]> ranges, int status) {
        Scratch scratch = Scratch.begin();
        long array = scratch.reserve(8L * ranges.size());
        ranges.forEach(range -> scratch.putInt(range[0]).putInt(range[1]));
        RateLimitException.check(
                Library.ratelimit_http_refunds(array, ranges.size(), status, scratch.result(1)));
        return scratch.getByte(0) != 0;
    }
}
