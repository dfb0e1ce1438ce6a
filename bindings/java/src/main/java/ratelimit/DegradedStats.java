package ratelimit;

/**
 * How many decisions a limiter has made without its store. {@link Stats} counts them too.
 *
 * @param busy decisions for which the store or this process had no time
 * @param failed decisions for which the store could not be used
 */
public record DegradedStats(long busy, long failed) {}
