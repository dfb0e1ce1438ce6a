package ratelimit;

import com.sun.jna.Callback;
import com.sun.jna.CallbackReference;
import com.sun.jna.Pointer;
import java.nio.file.Path;
import java.time.Clock;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.LongStream;

/** The options of a limiter. Start with {@link Limiter#builder(String)}. */
public final class LimiterBuilder {
    private static final long DEFAULT_MAX_IDENTITIES = 100_000;
    private static final int CONFIG_SIZE = 176;
    private static final long DEFAULT_REFUSAL_MEMORY_MS = 1000;

    final List<Policy> policies;
    private long maxIdentities = DEFAULT_MAX_IDENTITIES;
    Clock clock;
    private String folder;
    private String storeUrl;
    private String name;
    private OnStoreError onStoreError = OnStoreError.ALLOW;
    private long deadlineMs;
    private Consumer<String> onWarning = Warnings::log;
    /** The name and the value of each {@link #option}. */
    private final List<byte[]> options = new ArrayList<>();

    LimiterBuilder(List<Policy> policies) {
        this.policies = policies;
    }

    /**
     * Sets how many keys the limiter may store. When it is full, new keys are refused, and existing keys keep their
     * state. The default is 100,000.
     */
    public LimiterBuilder maxIdentities(long count) {
        maxIdentities = count;
        return this;
    }

    /** Sets how many calls may wait for permits. More get a {@link RateLimitException}. The default is 10,000. */
    public LimiterBuilder maxWaiters(long count) {
        return option("max_waiters", Long.toString(count));
    }

    /**
     * Blocks a key for so long when a check of it is denied, as {@link Limiter#block} does. Checks during the block do
     * not extend it. If the key is an account, strangers can lock its owner out.
     */
    public LimiterBuilder lockout(Duration duration) {
        return option("lockout_ms", Long.toString(Policy.milliseconds("lockout_ms", duration)));
    }

    /**
     * Sets any option by the name that it has in every language, such as {@code option("deadline_ms", "200")}. It is
     * for options from a configuration file.
     */
    public LimiterBuilder option(String name, String value) {
        options.addAll(List.of(Scratch.utf8(name), Scratch.utf8(value)));
        return this;
    }

    /** Sets the clock, for tests. */
    public LimiterBuilder clock(Clock clock) {
        this.clock = clock;
        return this;
    }

    /**
     * Makes one exact limit for all processes of this machine that use the same folder, name and policies. The last
     * part of the folder's path is created if it is missing. Only Linux has such limits.
     */
    public LimiterBuilder shared(Path folder, String name) {
        this.folder = folder.toString();
        this.name = name;
        return this;
    }

    /** Is another name of {@link #store}. */
    public LimiterBuilder sharedByServer(String address, String name) {
        return store(address, name);
    }

    /**
     * Makes one limit for all limiters that use the same store, name and policies. Calls block until the store answers.
     *
     * @param address {@code memory://} for this process, {@code file:///run/app/limits} for this machine,
     *     {@code redis://host:6379/0} for a Redis or Valkey server, or {@code cluster://a:7946,b:7946} for processes
     *     that connect to each other; the options of a cluster follow after {@code ?}
     */
    public LimiterBuilder store(String address, String name) {
        storeUrl = address;
        this.name = name;
        return this;
    }

    /** Sets what a shared limiter answers if it cannot use its file or server. The default is to allow the request. */
    public LimiterBuilder onStoreError(OnStoreError answer) {
        onStoreError = answer;
        return this;
    }

    /** Sets how long a call of a shared limiter may wait for the server or another process: one second. */
    public LimiterBuilder deadline(Duration wait) {
        deadlineMs = Policy.milliseconds("deadline_ms", wait);
        // The field of the config has no sign. As text, a negative number gets its error.
        return deadlineMs < 0 ? option("deadline_ms", Long.toString(deadlineMs)) : this;
    }

    /** Sets how long a key that a server or a cluster has denied is denied without asking again: one second. */
    public LimiterBuilder refusalMemory(Duration duration) {
        return option("refusal_memory_ms", Long.toString(Policy.milliseconds("refusal_memory_ms", duration)));
    }

    /** Sets the function that receives warnings. The default writes them to the system logger "ratelimit". */
    public LimiterBuilder onWarning(Consumer<String> function) {
        onWarning = function;
        return this;
    }

    /**
     * Makes the limiter.
     *
     * @throws RateLimitException if an option is wrong, or the folder cannot be used
     */
    public Limiter build() {
        return new Limiter(this);
    }

    /** Returns what the library can call: the function for warnings, and the clock if there is one. */
    List<Callback> functions() {
        Library.Warning warning = Warnings.to(onWarning);
        if (clock == null) {
            return List.of(warning);
        }
        Clock own = clock;
        Library.Clock time = context -> Math.max(0, own.millis());
        return List.of(warning, Library.attached(time, "ratelimit-waits"));
    }

    long make(List<Callback> functions) {
        if (storeUrl != null || !options.isEmpty()) {
            Warnings.logBackground();
        }
        Scratch scratch = Scratch.begin();
        long list = Policy.write(scratch, policies);
        long[] path = put(scratch, folder);
        long[] named = put(scratch, name);
        long[] store = put(scratch, storeUrl);
        // A ratelimit_option has the layout of two parts.
        long pairs = scratch.putParts(options);
        long config = scratch.reserve(CONFIG_SIZE);
        scratch.putLong(CONFIG_SIZE).putLong(list).putLong(policies.size()).putLong(maxIdentities);
        scratch.putLong(functions.size() > 1 ? address(functions.get(1)) : 0).putLong(0);
        scratch.putLong(address(functions.get(0))).putLong(0);
        scratch.putLong(path[0]).putLong(path[1]).putLong(named[0]).putLong(named[1]);
        scratch.putInt(onStoreError.ordinal()).putLong(deadlineMs);
        scratch.putLong(store[0]).putLong(store[1]).putLong(0).putLong(0).putLong(DEFAULT_REFUSAL_MEMORY_MS);
        scratch.putLong(0).putLong(pairs).putLong(options.size() / 2);
        int status = Library.ratelimit_new(config, scratch.result(8));
        long[] numbers = LongStream.concat(
                        LongStream.of(maxIdentities, deadlineMs),
                        policies.stream().flatMapToLong(policy -> LongStream.of(policy.numbers())))
                .toArray();
        RateLimitException.check(status, numbers);
        return scratch.getLong(0);
    }

    /** Writes a text. Returns its address and its length, which are 0 if it is not set. */
    private static long[] put(Scratch scratch, String text) {
        return text == null ? new long[2] : new long[] {scratch.put(text), scratch.length()};
    }

    private static long address(Callback function) {
        return Pointer.nativeValue(CallbackReference.getFunctionPointer(function));
    }
}
