import java.util.stream.IntStream;
import ratelimit.Limiter;

/** compare.py says what this does. */
public class Check {
    static final String[] KEYS = IntStream.range(0, 1000).mapToObj(number -> "user:" + number).toArray(String[]::new);

    static double run(Limiter limiter, int passes) {
        long start = System.nanoTime();
        for (int pass = 0; pass < passes; pass++) {
            for (String key : KEYS) {
                if (!limiter.check(key).isAllowed()) {
                    throw new IllegalStateException("refused");
                }
            }
        }
        return (System.nanoTime() - start) / 1e9 / passes / KEYS.length;
    }

    public static void main(String[] arguments) {
        Limiter limiter = new Limiter("1000000000/hour");
        int passes = Integer.parseInt(arguments[0]);
        run(limiter, passes);
        System.out.println(run(limiter, passes));
    }
}
