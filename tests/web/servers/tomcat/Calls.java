import java.time.Clock;
import java.time.Instant;
import java.time.InstantSource;
import java.time.ZoneOffset;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import ratelimit.web.Settlement;

/**
 * The calls that a request asks its handler to make.
 *
 * @param header the value of x-calls or x-later-calls, or null
 * @param settlements one for each limit of the route, outermost first
 */
record Calls(String header, List<Settlement> settlements) implements Runnable {
    private static final AtomicLong NOW_MS = new AtomicLong();
    private static final InstantSource NOW = () -> Instant.ofEpochMilli(NOW_MS.get());

    /** The clock of the limiters without a store. Only the call "wait" moves it. */
    static final Clock CLOCK = NOW.withZone(ZoneOffset.UTC);

    @Override
    public void run() {
        if (header == null) {
            return;
        }
        for (String call : header.split(", ")) {
            String[] words = call.split(" ");
            switch (words[0]) {
                case "settle" -> settlement(words[1]).settle(Long.parseLong(words[2]));
                case "refund" -> settlement(words[1]).refund();
                case "reset" -> settlement(words[1]).reset();
                case "wait" -> NOW_MS.addAndGet(Long.parseLong(words[1]));
                case "guard" -> {
                    // No Java limiter throws its denial, so the exception is the application's own.
                    if (!call.endsWith("caught")) {
                        throw new IllegalStateException("denied");
                    }
                }
                default -> throw new IllegalArgumentException(call + " is no call");
            }
        }
    }

    private Settlement settlement(String index) {
        return settlements.get(Integer.parseInt(index));
    }
}
