package ratelimit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.StreamSupport;
import org.junit.jupiter.api.DynamicTest;

/** Reads the expected results, which every language uses. The types in tests/testkit describe them. */
final class Vectors {
    private static final Path FOLDER = Path.of(System.getProperty("vectors", "../../tests/vectors"));

    private Vectors() {}

    static JsonObject read(String name) {
        try {
            return JsonParser.parseString(Files.readString(FOLDER.resolve(name))).getAsJsonObject();
        } catch (IOException error) {
            throw new AssertionError(error);
        }
    }

    /**
     * Returns a test for each case of the files that the index lists. Cases with numbers that no 64 bits can hold are
     * left out.
     */
    static List<DynamicTest> each(String list, Consumer<JsonObject> run) {
        List<DynamicTest> tests = new ArrayList<>();
        for (JsonObject file : objects(read("index.json").getAsJsonArray(list))) {
            String name = file.get("file").getAsString();
            List<JsonObject> cases = objects(read(name).getAsJsonArray("cases"));
            assertEquals(file.get("cases").getAsInt(), cases.size(), name);
            for (JsonObject given : cases) {
                if (!given.has("beyond_u64")) {
                    String title = name + " " + given.get("name").getAsString() + ": " + given.get("why").getAsString();
                    tests.add(dynamicTest(title, () -> run.accept(given)));
                }
            }
        }
        assertFalse(tests.isEmpty());
        return tests;
    }

    static List<JsonObject> objects(JsonArray array) {
        return StreamSupport.stream(array.spliterator(), false)
                .map(JsonElement::getAsJsonObject)
                .toList();
    }

    /** Returns the bits of an unsigned number. */
    static long number(JsonObject from, String name) {
        return from.has(name) ? from.get(name).getAsBigInteger().longValue() : 0;
    }

    static byte[] hex(String digits) {
        return HexFormat.of().parseHex(digits);
    }

    static byte[] bytes(JsonElement given) {
        JsonObject from = given.getAsJsonObject();
        return from.has("text")
                ? from.get("text").getAsString().getBytes(StandardCharsets.UTF_8)
                : hex(from.get("hex").getAsString());
    }

    static List<byte[]> lines(JsonArray given) {
        return StreamSupport.stream(given.spliterator(), false).map(Vectors::bytes).toList();
    }

    static List<String> strings(JsonArray given) {
        return StreamSupport.stream(given.spliterator(), false)
                .map(JsonElement::getAsString)
                .toList();
    }

    static List<Policy> policies(JsonArray given) {
        return objects(given).stream()
                .map(policy -> new Policy(
                        Policy.Algorithm.valueOf(
                                policy.get("algorithm").getAsString().toUpperCase()),
                        number(policy, "limit") + number(policy, "capacity"),
                        number(policy, "window_ms") + number(policy, "refill_period_ms"),
                        number(policy, "refill")))
                .toList();
    }

    static Decision decision(JsonObject given) {
        boolean isNever = given.get("retry_after_ms").isJsonNull();
        boolean isBlocked = given.has("blocked") && given.get("blocked").getAsBoolean();
        return new Decision(
                Decision.Kind.valueOf(given.get("kind").getAsString().toUpperCase()),
                given.get("policy").getAsInt(),
                number(given, "limit"),
                number(given, "remaining"),
                number(given, "cost"),
                (given.has("degraded") ? 1 : 0) | (isBlocked ? 16 : 0),
                number(given, "reset_after_ms"),
                isNever ? Decision.NEVER : number(given, "retry_after_ms"),
                number(given, "at_ms"));
    }

    /** Runs a call that fails if an error is expected. Returns whether it was. */
    static boolean failed(JsonObject expect, Runnable call) {
        if (!expect.has("error")) {
            return false;
        }
        JsonObject error = expect.getAsJsonObject("error");
        RateLimitException thrown = assertThrows(RateLimitException.class, call::run);
        assertEquals(error.get("code").getAsInt(), thrown.code());
        assertEquals(error.has("field") ? error.get("field").getAsString() : "", thrown.field());
        assertEquals(error.has("offset") ? error.get("offset").getAsLong() : -1, thrown.offset());
        assertFalse(thrown.getMessage().isEmpty());
        return true;
    }
}
