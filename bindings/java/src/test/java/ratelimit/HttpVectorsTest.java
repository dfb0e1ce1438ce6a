package ratelimit;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;

/** Replays all vectors of limits over HTTP. */
class HttpVectorsTest {
    private static final Map<String, FieldStyle> STYLES =
            Map.of("standard", FieldStyle.STANDARD, "legacy", FieldStyle.LEGACY, "off", FieldStyle.OFF);

    @TestFactory
    List<DynamicTest> limitsOverHttp() {
        return Vectors.each("http_files", HttpVectorsTest::run);
    }

    @TestFactory
    List<DynamicTest> calendarsOverHttp() {
        return Vectors.each("calendar_http_files", HttpVectorsTest::run);
    }

    private static void run(JsonObject given) {
        JsonObject expect = given.getAsJsonObject("expect");
        switch (given.get("type").getAsString()) {
            case "address" -> readAddress(given, expect);
            case "client" -> findClient(given, expect);
            case "header" -> {
                byte[] key = LimitedResponse.headerKey(Vectors.lines(given.getAsJsonArray("lines")));
                assertArrayEquals(optional(expect.get("key")), key);
            }
            case "parts" -> join(given.getAsJsonArray("parts"), expect);
            case "answer" -> answer(given, expect);
            case "missing_key" -> assertRefusal(
                    expect.get("refusal"), LimitedResponse.missingKey(Vectors.lines(given.getAsJsonArray("accept"))));
            case "refund" -> refund(given, expect);
            default -> throw new AssertionError(given);
        }
    }

    private static byte[] optional(JsonElement given) {
        return given.isJsonNull() ? new byte[0] : Vectors.bytes(given);
    }

    /** Without proxies the key is that of the peer's address. */
    private static void readAddress(JsonObject given, JsonObject expect) {
        ClientOptions options = new ClientOptions(0, List.of(), "x", Vectors.number(given, "ipv6_prefix"));
        byte[] peer = Vectors.bytes(given.get("text"));
        if (!Vectors.failed(expect, () -> options.client(peer, List.of()))) {
            JsonElement key = expect.get("key");
            assertEquals(key.isJsonNull() ? "unknown" : key.getAsString(), options.client(peer, List.of()).key());
        }
    }

    private static void findClient(JsonObject given, JsonObject expect) {
        JsonObject set = given.getAsJsonObject("options");
        JsonElement proxies = set.get("trusted_proxies");
        boolean hasNetworks = proxies != null && proxies.isJsonArray();
        ClientOptions options = new ClientOptions(
                hasNetworks ? 0 : Vectors.number(set, "trusted_proxies"),
                hasNetworks ? Vectors.strings(proxies.getAsJsonArray()) : List.of(),
                set.has("forwarding_field") ? set.get("forwarding_field").getAsString() : "x-forwarded-for",
                set.has("ipv6_prefix") ? Vectors.number(set, "ipv6_prefix") : 64);
        byte[] peer = optional(given.get("peer"));
        List<byte[]> lines = Vectors.lines(given.getAsJsonArray("lines"));
        if (!Vectors.failed(expect, () -> options.client(peer, lines))) {
            ClientOptions.Client expected = new ClientOptions.Client(
                    expect.get("key").getAsString(), expect.get("untrusted_field").getAsBoolean());
            assertEquals(expected, options.client(peer, lines));
        }
    }

    private static void join(JsonArray parts, JsonObject expect) {
        for (JsonElement part : parts) {
            if (part.isJsonNull()) {
                // A list with a missing part is no key. The filter decides that.
                assertEquals(true, expect.get("joined").isJsonNull());
                return;
            }
        }
        assertArrayEquals(optional(expect.get("joined")), Key.parts(Vectors.lines(parts)).bytes());
    }

    private static void answer(JsonObject given, JsonObject expect) {
        List<AttachedLimit> limits = new ArrayList<>();
        for (JsonObject limit : Vectors.objects(given.getAsJsonArray("limits"))) {
            String style = limit.has("fields") ? limit.get("fields").getAsString() : "standard";
            if (!STYLES.containsKey(style)) {
                // An enum has no wrong words.
                return;
            }
            JsonElement decision = limit.get("decision");
            JsonElement policies = limit.get("policies");
            limits.add(new AttachedLimit(
                    policies.isJsonArray()
                            ? Vectors.policies(policies.getAsJsonArray())
                            : Policy.parse(policies.getAsString()),
                    limit.has("names") ? Vectors.strings(limit.getAsJsonArray("names")) : List.of(),
                    STYLES.get(style),
                    limit.has("saturated_status") ? limit.get("saturated_status").getAsInt() : 429,
                    decision == null || decision.isJsonNull() ? null : Vectors.decision(decision.getAsJsonObject())));
        }
        List<byte[]> accept = Vectors.lines(given.getAsJsonArray("accept"));
        if (Vectors.failed(expect, () -> LimitedResponse.of(limits, accept))) {
            return;
        }
        LimitedResponse response = LimitedResponse.of(limits, accept);
        List<List<String>> fields = response.fields().entrySet().stream()
                .map(field -> List.of(field.getKey(), field.getValue()))
                .toList();
        List<List<String>> expected = new ArrayList<>();
        expect.getAsJsonArray("fields").forEach(field -> expected.add(Vectors.strings(field.getAsJsonArray())));
        assertEquals(expected, fields);
        assertRefusal(expect.get("refusal"), response);
        JsonElement warning = expect.get("warning");
        assertEquals(warning.isJsonNull() ? "" : warning.getAsString(), response.warning());
    }

    private static void assertRefusal(JsonElement expected, LimitedResponse response) {
        List<Object> got = List.of(response.status(), response.contentType(), response.body());
        if (expected.isJsonNull()) {
            assertEquals(List.of(0, "", ""), got);
            return;
        }
        JsonObject refusal = expected.getAsJsonObject();
        assertEquals(
                List.of(
                        refusal.get("status").getAsInt(),
                        refusal.get("content_type").getAsString(),
                        refusal.get("body").getAsString()),
                got);
    }

    private static void refund(JsonObject given, JsonObject expect) {
        List<int[]> ranges = new ArrayList<>();
        for (JsonElement pair : given.getAsJsonArray("refund_if")) {
            JsonArray ends = pair.getAsJsonArray();
            ranges.add(new int[] {ends.get(0).getAsInt(), ends.get(1).getAsInt()});
        }
        int status = switch (given.get("outcome").getAsString()) {
            case "refused_within" -> LimitedResponse.REFUSED_WITHIN;
            case "none" -> 0;
            default -> given.get("outcome").getAsInt();
        };
        if (!Vectors.failed(expect, () -> LimitedResponse.refunds(ranges, status))) {
            assertEquals(expect.get("refund").getAsBoolean(), LimitedResponse.refunds(ranges, status));
        }
    }
}
