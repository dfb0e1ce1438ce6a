package ratelimit.web;

import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;

/** Derives the key for a credential header's value, as the core's {@code credential_key} does. */
final class Credential {
    private Credential() {}

    /** Hashes the usual spelling, so that others that authentication accepts do not evade a limit or a block. */
    static String key(byte[] value) {
        int end = 0;
        while (end < value.length && !isBlank(value[end]) && value[end] != '=') {
            end++;
        }
        MessageDigest hash = sha256();
        int rest = 0;
        // A bare token has no scheme, nor has a cookie, whose first word has "=".
        if (end < value.length && isBlank(value[end])) {
            String scheme = new String(value, 0, end, StandardCharsets.ISO_8859_1);
            hash.update(usualCase(scheme).getBytes(StandardCharsets.ISO_8859_1));
            hash.update((byte) ' ');
            rest = end;
            while (rest < value.length && isBlank(value[rest])) {
                rest++;
            }
        }
        hash.update(value, rest, value.length - rest);
        return HexFormat.of().formatHex(hash.digest());
    }

    private static boolean isBlank(byte letter) {
        return letter == ' ' || letter == '\t';
    }

    private static String usualCase(String scheme) {
        if (scheme.equalsIgnoreCase("Bearer")) {
            return "Bearer";
        }
        return scheme.equalsIgnoreCase("Basic") ? "Basic" : scheme;
    }

    private static MessageDigest sha256() {
        try {
            return MessageDigest.getInstance("SHA-256");
        } catch (NoSuchAlgorithmException impossible) {
            throw new AssertionError("every Java platform has SHA-256", impossible);
        }
    }
}
