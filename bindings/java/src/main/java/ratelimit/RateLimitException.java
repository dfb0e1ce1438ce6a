package ratelimit;

/**
 * A wrong argument, or a store that cannot be used. A refused request is not an exception: see {@link Decision}.
 *
 * <p>The message names the field, its value and what is allowed.
 */
public final class RateLimitException extends IllegalArgumentException {
    private static final long serialVersionUID = 1;

    private final int code;
    private final String field;
    private final long offset;

    private RateLimitException(int code, String field, long offset, String message) {
        super(message);
        this.code = code;
        this.field = field;
        this.offset = offset;
    }

    /** Returns the number of the error. The numbers below 100 are the same in every language, the others those of C. */
    public int code() {
        return code;
    }

    /** Returns the name of the wrong argument, the same in every language. It can be empty. */
    public String field() {
        return field;
    }

    /** Returns the place of the error in the text of a limit, in bytes; -1 if the error is not about a text. */
    public long offset() {
        return offset;
    }

    /** Throws this thread's last error unless the call succeeded. The numbers are the arguments of the call. */
    static void check(int status, long... numbers) {
        if (status != 0) {
            throw last(status, numbers);
        }
    }

    /** Returns this thread's last error. */
    static RateLimitException last(int status, long... numbers) {
        String message = Library.ratelimit_last_error_message();
        for (long number : numbers) {
            // C has no negative numbers, and names the unsigned one with the same bits.
            if (number < 0) {
                message = message.replace(Long.toUnsignedString(number), Long.toString(number));
            }
        }
        String field = Library.ratelimit_last_error_field();
        return new RateLimitException(status, field, Library.ratelimit_last_error_offset(), message);
    }

    static RateLimitException notWholeMilliseconds(String field, String nanoseconds) {
        String message = field + " is " + nanoseconds + " ns, must be whole milliseconds";
        return new RateLimitException(2, field, Library.NO_OFFSET, message);
    }
}
