package ratelimit;

import java.util.List;

/**
 * One limit on a request's route, and how responses report it. It is the input of {@link LimitedResponse#of}.
 *
 * @param policies the limiter's policies
 * @param names one name per policy; empty for {@code "default"}
 * @param fields which rate limit headers to send
 * @param saturatedStatus the status for a saturated request: 429 or 503
 * @param decision the limiter's decision; null if this limit did not check the request
 */
public record AttachedLimit(
        List<Policy> policies, List<String> names, FieldStyle fields, int saturatedStatus, Decision decision) {
    private static final int SIZE = 56;

    /** Returns the same limit with another decision. */
    public AttachedLimit with(Decision decision) {
        return new AttachedLimit(policies, names, fields, saturatedStatus, decision);
    }

    /** Writes an array of ratelimit_http_limit and returns its address. */
    static long write(Scratch scratch, List<AttachedLimit> limits) {
        long[] places = new long[3 * limits.size()];
        for (int i = 0; i < limits.size(); i++) {
            AttachedLimit limit = limits.get(i);
            places[3 * i] = Policy.write(scratch, limit.policies);
            places[3 * i + 1] = scratch.putParts(limit.names.stream().map(Scratch::utf8).toList());
            places[3 * i + 2] = limit.decision == null ? 0 : limit.decision.write(scratch);
        }
        long array = scratch.reserve((long) limits.size() * SIZE);
        for (int i = 0; i < limits.size(); i++) {
            AttachedLimit limit = limits.get(i);
            scratch.putLong(SIZE).putLong(places[3 * i]).putLong(limit.policies.size());
            scratch.putLong(places[3 * i + 1]).putLong(limit.names.size());
            scratch.putInt(limit.fields.ordinal()).putInt(limit.saturatedStatus).putLong(places[3 * i + 2]);
        }
        return array;
    }
}
