package ratelimit;

/** How checks are decided while the store has failed, for example after an error or a timeout. */
public enum OnStoreError {
    /** Fails open: requests are allowed and not counted. This is the default. */
    ALLOW,
    /** Fails closed: requests are denied, with a retry time of one second. */
    DENY,
    /** Falls back to an in-memory limiter with the same policies, so each process counts separately. */
    LOCAL
}
