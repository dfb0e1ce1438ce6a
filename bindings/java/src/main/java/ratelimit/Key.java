package ratelimit;

import java.util.Arrays;
import java.util.List;

/** A rate limit key: a string, any bytes, or several parts. Most methods also accept a plain {@code String}. */
public final class Key {
    private static final int PLAIN = 0;
    private static final int PARTS = 1;
    private static final long SIZE = 24;

    private final String text;
    private final byte[] bytes;
    private final int kind;

    private Key(String text, byte[] bytes, int kind) {
        this.text = text;
        this.bytes = bytes;
        this.kind = kind;
    }

    /** Returns the key for a string. */
    public static Key of(String text) {
        return new Key(text, null, PLAIN);
    }

    /** Returns the key for these bytes. A string and its UTF-8 encoding are the same key. */
    public static Key of(byte[] bytes) {
        return new Key(null, bytes.clone(), PLAIN);
    }

    /**
     * Builds a composite key, such as a user and a route. Different lists never collide: {@code ("a", "bc")} differs
     * from {@code ("ab", "c")}, and from every plain key.
     */
    public static Key parts(String... parts) {
        return parts(Arrays.stream(parts).map(Scratch::utf8).toList());
    }

    /** Builds a composite key from binary parts. Different lists never collide. */
    public static Key parts(List<byte[]> parts) {
        // The capacity that ratelimit.h guarantees to be enough.
        long room = parts.stream().mapToLong(part -> part.length + 21L).sum();
        Scratch scratch = Scratch.begin();
        long list = scratch.putParts(parts);
        long joined = scratch.result(8 + room);
        RateLimitException.check(Library.ratelimit_key_join(list, parts.size(), joined + 8, room, joined));
        return new Key(null, scratch.getBytes(8, (int) scratch.getLong(0)), PARTS);
    }

    /** Returns the key's encoded bytes, as they are passed to the native library. */
    public byte[] bytes() {
        return text == null ? bytes.clone() : Scratch.utf8(text);
    }

    /** Writes the bytes and returns their address. */
    long put(Scratch scratch) {
        return text == null ? scratch.put(bytes) : scratch.put(text);
    }

    int kind() {
        return kind;
    }

    /** Writes a ratelimit_key and returns its address. */
    long write(Scratch scratch) {
        long address = put(scratch);
        int length = scratch.length();
        long key = scratch.reserve(SIZE);
        scratch.putLong(address).putLong(length).putInt(kind);
        return key;
    }

    /** Writes an array of ratelimit_key and returns its address. */
    static long writeAll(Scratch scratch, List<Key> keys) {
        long[] addresses = new long[keys.size()];
        int[] lengths = new int[keys.size()];
        for (int i = 0; i < addresses.length; i++) {
            addresses[i] = keys.get(i).put(scratch);
            lengths[i] = scratch.length();
        }
        long array = scratch.reserve(SIZE * addresses.length);
        for (int i = 0; i < addresses.length; i++) {
            scratch.putLong(addresses[i]).putLong(lengths[i]).putInt(keys.get(i).kind);
        }
        return array;
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Key key && kind == key.kind && Arrays.equals(bytes(), key.bytes());
    }

    @Override
    public int hashCode() {
        return Arrays.hashCode(bytes()) + kind;
    }
}
