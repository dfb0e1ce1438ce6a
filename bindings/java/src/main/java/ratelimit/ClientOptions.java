package ratelimit;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/**
 * Controls how a client's IP address is found behind proxies. Start from {@link #DEFAULT}, which trusts no proxy.
 *
 * @param trustedHops how many proxies are in front of the server
 * @param trustedNetworks instead of trustedHops: the proxies' networks and addresses, such as {@code "10.0.0.0/8"}
 * @param forwardingField the header in which the proxies write the client's address
 * @param ipv6Prefix how many bits of an IPv6 address identify the client's network, 32 to 128
 */
public record ClientOptions(long trustedHops, List<String> trustedNetworks, String forwardingField, long ipv6Prefix) {
    /** Trusts no proxy. */
    public static final ClientOptions DEFAULT = new ClientOptions(0, List.of(), "X-Forwarded-For", 64);

    private static final int SIZE = 56;
    private static final int KEY_SIZE = 48;

    /** Trusts this many proxies in front of the server. */
    public static ClientOptions behind(long proxies) {
        return new ClientOptions(proxies, List.of(), DEFAULT.forwardingField, DEFAULT.ipv6Prefix);
    }

    /** Trusts the proxies with these networks and addresses. */
    public static ClientOptions behind(String... networks) {
        return new ClientOptions(0, List.of(networks), DEFAULT.forwardingField, DEFAULT.ipv6Prefix);
    }

    /**
     * The client of a request.
     *
     * @param key its key: an IPv4 address, the network of an IPv6 address, or {@code "unknown"}
     * @param isUntrustedField whether the forwarding header was ignored because the peer is not trusted
     */
    public record Client(String key, boolean isUntrustedField) {}

    /**
     * Finds the client of a request and its key.
     *
     * @param peer the remote address of the connection, with or without a port
     * @param lines the values of the forwarding header, in order
     * @throws RateLimitException if an option is invalid
     */
    public Client client(byte[] peer, List<byte[]> lines) {
        Scratch scratch = Scratch.begin();
        List<byte[]> texts = new ArrayList<>();
        trustedNetworks.forEach(network -> texts.add(network.getBytes(StandardCharsets.UTF_8)));
        long networks = scratch.putParts(texts);
        byte[] field = forwardingField.getBytes(StandardCharsets.UTF_8);
        long fieldAddress = scratch.put(field);
        long peerPart = scratch.putParts(List.of(peer));
        long lineParts = scratch.putParts(lines);
        long options = scratch.reserve(SIZE);
        scratch.putLong(SIZE).putLong(trustedHops).putLong(networks).putLong(texts.size());
        scratch.putLong(fieldAddress).putLong(field.length).putLong(ipv6Prefix);
        long key = scratch.result(KEY_SIZE + 8 + 1);
        int status = Library.ratelimit_http_client(
                options, peerPart, lineParts, lines.size(), key, KEY_SIZE, key + KEY_SIZE, key + KEY_SIZE + 8);
        RateLimitException.check(status, trustedHops, ipv6Prefix);
        return new Client(scratch.getText(0), scratch.getByte(KEY_SIZE + 8) != 0);
    }
}
