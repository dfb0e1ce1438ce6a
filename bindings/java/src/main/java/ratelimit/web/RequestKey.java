package ratelimit.web;

import jakarta.servlet.http.HttpServletRequest;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Enumeration;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.function.Function;
import ratelimit.ClientOptions;
import ratelimit.Key;
import ratelimit.LimitedResponse;

/** Extracts a request's rate limit key: the client's IP address, a header, a function's result, or a combination. */
public abstract class RequestKey {
    private static final String UNKNOWN = "unknown";
    private static final String SEE_PROXIES = "; see \"Proxies\" in the manual (docs/guides/proxies.md)";
    /** Headers that some proxies set in place of the configured one. */
    private static final List<String> OTHER_FORWARDING_HEADERS = List.of("x-real-ip", "forwarded");
    /** Headers whose values must not reach the store. */
    private static final List<String> CREDENTIALS = List.of("authorization", "proxy-authorization", "cookie");

    private RequestKey() {}

    /** Returns the key; null if the request has none. */
    abstract byte[] find(HttpServletRequest request, RateLimitFilter filter);

    /** Returns the key for the limiter; null if the request has none. */
    Key key(HttpServletRequest request, RateLimitFilter filter) {
        byte[] found = find(request, filter);
        return found == null ? null : Key.of(found);
    }

    /** Returns the parts of the key: one, unless it comes from {@link #all}. Null if the request has no key. */
    List<byte[]> parts(HttpServletRequest request, RateLimitFilter filter) {
        byte[] found = find(request, filter);
        return found == null ? null : List.of(found);
    }

    /** Returns the key for the limiter that has these {@link #parts}. */
    Key join(List<byte[]> parts) {
        return Key.of(parts.get(0));
    }

    /** Returns the key of inner filters that have none; null unless this one declares proxies. */
    RequestKey forInnerFilters() {
        return null;
    }

    /**
     * Keys requests by the client's IP address: the whole of an IPv4 address, or the network of an IPv6 address.
     * Without trusted proxies, that is the remote address of the connection. "Proxies" in the manual
     * (docs/guides/proxies.md) has each platform's setting. Inner filters without a key use the same proxies.
     *
     * @throws ratelimit.RateLimitException if an option is invalid
     */
    public static RequestKey byIp(ClientOptions options) {
        options.client(new byte[0], List.of());
        return new RequestKey() {
            @Override
            byte[] find(HttpServletRequest request, RateLimitFilter filter) {
                String peer = request.getRemoteAddr();
                List<byte[]> lines = lines(request, options.forwardingField());
                ClientOptions.Client client = options.client(bytes(peer == null ? "" : peer), lines);
                if (client.isUntrustedField()) {
                    filter.warn("untrusted_forwarding_field: a request has a forwarding header, but its peer is not a"
                            + " trusted proxy, so the key is the peer's address; if the peer is your proxy, add it to"
                            + " trustedNetworks" + SEE_PROXIES);
                }
                if (client.key().equals(UNKNOWN)) {
                    filter.warn("unknown_peer: the client's address is not known, and all such requests share one limit"
                            + SEE_PROXIES);
                }
                if (lines.isEmpty()) {
                    warnOfOtherHeader(request, options.forwardingField(), filter);
                }
                return bytes(client.key());
            }

            @Override
            RequestKey forInnerFilters() {
                if (options.trustedHops() == 0 && options.trustedNetworks().isEmpty()) {
                    return null;
                }
                return byIp(new ClientOptions(
                        options.trustedHops(),
                        options.trustedNetworks(),
                        options.forwardingField(),
                        ClientOptions.DEFAULT.ipv6Prefix()));
            }
        };
    }

    private static void warnOfOtherHeader(HttpServletRequest request, String configured, RateLimitFilter filter) {
        for (String other : OTHER_FORWARDING_HEADERS) {
            if (request.getHeader(other) == null) {
                continue;
            }
            filter.warn("missing_forwarding_field: a request has " + other + " but no " + configured
                    + ", so the key is the peer's address. Set forwardingField to " + other
                    + ", beside trustedHops or trustedNetworks, only if your proxy overwrites that header"
                    + SEE_PROXIES);
        }
    }

    /**
     * Keys requests by the first non-empty value of a header, trimmed of spaces. If there is none, the request has no
     * key. For Authorization, Proxy-Authorization and Cookie, the key is its SHA-256 in lower-case hexadecimal.
     * {@code bearer  x} is hashed as {@code Bearer x}, and likewise for Basic.
     *
     * <p>Use only values that you have verified: a client that can choose its key can bypass the limit. Repeating the
     * header does not earn a new limit, provided that your authentication reads that same value.
     */
    public static RequestKey byHeader(String name) {
        Objects.requireNonNull(name, "name is null, must be the name of a header");
        boolean isCredential = CREDENTIALS.contains(name.toLowerCase(Locale.ROOT));
        return new RequestKey() {
            @Override
            byte[] find(HttpServletRequest request, RateLimitFilter filter) {
                byte[] key = LimitedResponse.headerKey(lines(request, name));
                if (key.length > 0) {
                    return isCredential ? bytes(Credential.key(key)) : key;
                }
                if (name.equalsIgnoreCase("host")) {
                    // HTTP/2 has the host outside the headers. The key is what HTTP/1 would have sent.
                    int port = request.getServerPort();
                    return bytes(request.getServerName() + (port == (request.isSecure() ? 443 : 80) ? "" : ":" + port));
                }
                filter.warnOfMissingKey(request, "without the header " + name);
                return null;
            }
        };
    }

    /** Keys requests by the result of a function. If that is null, the request has no key. */
    public static RequestKey by(Function<HttpServletRequest, String> function) {
        Objects.requireNonNull(function, "function is null, must return the key of a request");
        return new RequestKey() {
            @Override
            byte[] find(HttpServletRequest request, RateLimitFilter filter) {
                String key = function.apply(request);
                if (key == null) {
                    filter.warnOfMissingKey(request, "for which the key function returns null");
                    return null;
                }
                return Key.of(key).bytes();
            }
        };
    }

    /** Combines several keys into one. Different lists never collide. If any part is missing, there is no key. */
    public static RequestKey all(RequestKey... keys) {
        List<RequestKey> list = List.of(keys);
        return new RequestKey() {
            @Override
            byte[] find(HttpServletRequest request, RateLimitFilter filter) {
                Key joined = key(request, filter);
                return joined == null ? null : joined.bytes();
            }

            @Override
            Key key(HttpServletRequest request, RateLimitFilter filter) {
                List<byte[]> parts = parts(request, filter);
                return parts == null ? null : join(parts);
            }

            @Override
            Key join(List<byte[]> parts) {
                return Key.parts(parts);
            }

            @Override
            List<byte[]> parts(HttpServletRequest request, RateLimitFilter filter) {
                List<byte[]> parts = new ArrayList<>();
                for (RequestKey key : list) {
                    byte[] part = key.find(request, filter);
                    if (part == null) {
                        return null;
                    }
                    parts.add(part);
                }
                return parts;
            }
        };
    }

    /** Returns the values of a header as they were received. Servlets convert each byte to a character. */
    static List<byte[]> lines(HttpServletRequest request, String header) {
        List<byte[]> lines = new ArrayList<>();
        Enumeration<String> values = request.getHeaders(header);
        while (values.hasMoreElements()) {
            lines.add(bytes(values.nextElement()));
        }
        return lines;
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.ISO_8859_1);
    }
}
