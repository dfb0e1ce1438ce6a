package ratelimit;

/**
 * How many decisions of each kind a limiter has made in this process. Peeks are not counted.
 *
 * @param allowed checks that took their permits
 * @param denied checks that a policy denied
 * @param saturated checks of a new key that were denied because the limiter was full
 * @param exceedsLimit checks whose cost was above the limit
 */
public record Stats(long allowed, long denied, long saturated, long exceedsLimit) {}
