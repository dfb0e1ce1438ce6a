package ratelimit;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;

/** Replays all vectors of limiters. */
class VectorsTest {
    @TestFactory
    List<DynamicTest> limiters() {
        return Vectors.each("files", VectorsTest::run);
    }

    @TestFactory
    List<DynamicTest> savedLimiters() {
        return Vectors.each("saved_files", VectorsTest::run);
    }

    @TestFactory
    List<DynamicTest> quotas() {
        return Vectors.each("quota_files", given -> replay(given, Vectors.objects(given.getAsJsonArray("limiters"))));
    }

    @TestFactory
    List<DynamicTest> policyStrings() {
        return Vectors.each("string_files", given -> {
            String text = given.get("text").getAsString();
            JsonObject expect = given.getAsJsonObject("expect");
            if (Vectors.failed(expect, () -> new Limiter(text))) {
                return;
            }
            List<Policy> policies = Limiter.builder(new Limiter(text).policies()).build().policies();
            String written = policies.stream().map(Policy::toText).collect(Collectors.joining("; "));
            assertEquals(expect.get("canonical").getAsString(), written);
            List<JsonObject> windows = Vectors.objects(expect.getAsJsonArray("windows"));
            assertEquals(
                    windows.stream().map(window -> Vectors.number(window, "window_ms")).toList(),
                    policies.stream().map(Policy::windowMs).toList());
        });
    }

    private static void run(JsonObject given) {
        switch (given.get("type").getAsString()) {
            case "world" -> replay(given, List.of(given));
            case "config" -> {
                Runnable make = () -> builder(given).build();
                if (!Vectors.failed(given.getAsJsonObject("expect"), make)) {
                    make.run();
                }
            }
            case "text" -> readText(given);
            default -> throw new AssertionError(given);
        }
    }

    private static LimiterBuilder builder(JsonObject given) {
        LimiterBuilder builder = given.has("limits")
                ? Limiter.builder(given.get("limits").getAsString())
                : Limiter.builder(Vectors.policies(given.getAsJsonArray("policies")));
        if (given.has("lockout_ms")) {
            builder.lockout(Duration.ofMillis(Vectors.number(given, "lockout_ms")));
        }
        return given.has("max_identities")
                ? builder.maxIdentities(Vectors.number(given, "max_identities"))
                : builder;
    }

    private static void readText(JsonObject given) {
        String text = given.get("text").getAsString();
        JsonObject expect = given.getAsJsonObject("expect");
        if (Vectors.failed(expect, () -> new Limiter(text))) {
            return;
        }
        List<Policy> policies = new Limiter(text).policies();
        assertEquals(Vectors.policies(expect.getAsJsonArray("policies")), policies);
        String written = policies.stream().map(Policy::toText).collect(Collectors.joining("; "));
        assertEquals(expect.get("canonical").getAsString(), written);
    }

    private static void replay(JsonObject given, List<JsonObject> configs) {
        Time time = new Time();
        List<Limiter> limiters = configs.stream().map(config -> builder(config).clock(time).build()).toList();
        List<Decision> decisions = new ArrayList<>();
        for (JsonObject step : Vectors.objects(given.getAsJsonArray("steps"))) {
            time.ms = Vectors.number(step, "now_ms");
            JsonObject expect = step.getAsJsonObject("expect");
            Supplier<Object> call = () -> call(limiters, step, decisions).get();
            decisions.add(null);
            if (Vectors.failed(expect, call::get)) {
                continue;
            }
            Object result = call.get();
            if (result instanceof Decision decision) {
                decisions.set(decisions.size() - 1, decision);
            }
            if (result instanceof byte[] saved) {
                assertArrayEquals(Vectors.hex(expect.get("bytes").getAsString()), saved);
            } else {
                assertEquals(expected(step.get("op").getAsString(), expect), result, step::toString);
            }
        }
    }

    private static Key key(JsonObject given) {
        if (given.has("parts")) {
            return Key.parts(Vectors.strings(given.getAsJsonArray("parts")).stream()
                    .map(Vectors::hex)
                    .toList());
        }
        return given.has("text") ? Key.of(given.get("text").getAsString()) : Key.of(Vectors.bytes(given));
    }

    private static Limiter view(List<Limiter> limiters, JsonObject step) {
        Limiter limiter = limiters.get((int) Vectors.number(step, "limiter"));
        return step.has("view") ? limiter.withLimits(step.get("view").getAsString()) : limiter;
    }

    private static Supplier<Object> call(List<Limiter> limiters, JsonObject step, List<Decision> decisions) {
        Limiter limiter = view(limiters, step);
        Key key = step.has("key") ? key(step.getAsJsonObject("key")) : null;
        long cost = Vectors.number(step, "cost");
        return switch (step.get("op").getAsString()) {
            case "check" -> () -> limiter.check(key, cost);
            case "peek" -> () -> limiter.peek(key, cost);
            case "charge" -> () -> limiter.charge(key, cost);
            case "block" -> () -> limiter.block(key, Duration.ofMillis(Vectors.number(step, "ms")));
            case "settle" -> () -> limiter.settle(key, decisions.get(step.get("of").getAsInt()), cost);
            case "check_all" -> () -> Limiters.checkAll(Vectors.objects(step.getAsJsonArray("parts")).stream()
                    .map(part -> new PermitRequest(
                            view(limiters, part), key(part.getAsJsonObject("key")), Vectors.number(part, "cost")))
                    .toList());
            case "usage" -> () -> limiter.usage(key);
            case "remaining" -> () -> limiter.remaining(key);
            case "refund" -> {
                Decision given = step.has("of")
                        ? decisions.get(step.get("of").getAsInt())
                        : Vectors.decision(step.getAsJsonObject("decision"));
                yield () -> limiter.refund(key, given);
            }
            case "reset" -> () -> limiter.reset(key);
            case "sweep" -> limiter::sweep;
            case "len" -> limiter::size;
            case "stats" -> limiter::stats;
            case "clear" -> () -> {
                limiter.clear();
                return "";
            };
            case "save" -> limiter::save;
            case "restore" -> () -> limiter.restore(Vectors.hex(step.get("bytes").getAsString()));
            default -> throw new AssertionError(step);
        };
    }

    private static Object expected(String op, JsonObject expect) {
        return switch (op) {
            case "check", "peek", "charge", "block" -> Vectors.decision(expect);
            case "settle" -> Vectors.number(expect, "change");
            case "check_all" -> {
                if (expect.has("refusal")) {
                    Decision refusal = Vectors.decision(expect.getAsJsonObject("refusal"));
                    yield new Decisions(List.of(), Optional.of(refusal), expect.get("index").getAsInt());
                }
                List<JsonObject> each = Vectors.objects(expect.getAsJsonArray("decisions"));
                yield new Decisions(each.stream().map(Vectors::decision).toList(), Optional.empty(), -1);
            }
            case "usage" -> Vectors.objects(expect.getAsJsonArray("usage")).stream()
                    .map(item -> new Usage(
                            item.get("policy").getAsInt(),
                            Vectors.number(item, "limit"),
                            Vectors.number(item, "used"),
                            Vectors.number(item, "remaining"),
                            Vectors.number(item, "reset_after_ms"),
                            item.get("blocked").getAsBoolean()))
                    .toList();
            case "remaining" -> Vectors.number(expect, "remaining");
            case "refund" -> Vectors.number(expect, "refunded");
            case "reset" -> expect.get("had_row").getAsBoolean();
            case "sweep" -> Vectors.number(expect, "removed");
            case "len" -> Vectors.number(expect, "len");
            case "stats" -> {
                JsonObject stats = expect.getAsJsonObject("stats");
                yield new Stats(
                        Vectors.number(stats, "allowed"),
                        Vectors.number(stats, "denied"),
                        Vectors.number(stats, "saturated"),
                        Vectors.number(stats, "exceeds_limit"));
            }
            case "restore" -> new Restored(Vectors.number(expect, "keys"), Vectors.number(expect, "changed_policies"));
            default -> "";
        };
    }
}
