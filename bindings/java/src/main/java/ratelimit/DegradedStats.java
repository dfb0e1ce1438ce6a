package ratelimit;

/**
 * How many decisions a limiter has made without its store. {@link Stats} counts them too.
 *
 * @param busy decisions made while the store or this process was overloaded
 * @param failed decisions made while the store had failed
 */
public record DegradedStats(long busy, long failed) {}
