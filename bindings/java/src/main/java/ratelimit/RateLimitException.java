package ratelimit;

/**
 * Reports an invalid argument or an unusable store. A denied request is not an exception: see {@link Decision}.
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

    /** Returns the error code. Codes below 100 are the same in every language; the others come from the C API. */
    public int code() {
        return code;
    }

    /** Returns the name of the invalid argument, the same in every language. It can be empty. */
    public String field() {
        return field;
    }

    /** Returns the byte offset of the error in a policy string, or -1 if the error is not about one. */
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
            // The C API takes unsigned numbers, so its message shows a negative argument as a huge one.
            if (number < 0) {
                message = message.replace(Long.toUnsignedString(number), Long.toString(number));
            }
        }
        String field = Library.ratelimit_last_error_field();
        return new RateLimitException(status, field, Library.ratelimit_last_error_offset(), message);
    }

    static RateLimitException nullStore() {
        String message = "store is null, must be a URL such as memory:// or redis://host:6379;"
                + " is an environment variable unset?";
        return new RateLimitException(Library.NULL_POINTER, "store", Library.NO_OFFSET, message);
    }

    static RateLimitException notWholeMilliseconds(String field, String nanoseconds) {
        String message = field + " is " + nanoseconds + " ns, must be whole milliseconds";
        return new RateLimitException(2, field, Library.NO_OFFSET, message);
    }
}
