package ratelimit;

/** Reports that a limiter, or a view of it, was used after {@link Limiter#close}, or was closed during a wait. */
public final class LimiterClosedException extends IllegalStateException {
    private static final long serialVersionUID = 1;

    LimiterClosedException() {
        super(Library.ratelimit_status_text(Library.CLOSED));
    }
}
