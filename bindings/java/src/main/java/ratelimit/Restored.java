package ratelimit;

/**
 * The result of {@link Limiter#restore}.
 *
 * @param keys how many keys the limiter stores now; those that have their full limit again are left out
 * @param changedPolicies the number of policies that match no saved policy; their counters start from zero
 */
public record Restored(long keys, long changedPolicies) {}
