package ratelimit;

/** How checks are decided while the store has failed, for example after an error or a timeout. */
public enum OnStoreError {
    /** Fails open: requests are allowed and not counted. */
    ALLOW(3),
    /** Fails closed: requests are denied, with a retry time of one second. */
    DENY(1),
    /** Falls back to an in-memory limiter with the same policies, so each process counts separately. The default. */
    LOCAL(2);

    /** The value of the C enum. */
    final int code;

    OnStoreError(int code) {
        this.code = code;
    }
}
