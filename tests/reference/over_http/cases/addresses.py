from dice import Dice
from over_http import address
from over_http.case import address_case as case

NAME = "addresses"
PROBES = "Addresses in all spellings with their keys: IPv4 as it is, of IPv6 the network."


def each(name, why, says, *texts, **more):
    for index, text in enumerate(texts, 1):
        yield case(f"{name}-{index}", why, text, says, **more)


def cases():
    yield from ipv4()
    yield from ipv6()
    yield from port_without_brackets()
    yield from no_address()
    yield from prefixes()
    yield from at_random()


def ipv4():
    yield from each("ipv4", "An IPv4 address is its own key.", "192.0.2.1", "192.0.2.1", fault=[91])
    yield from each("ipv4-ends", "The lowest and the highest address.", "0.0.0.0", "0.0.0.0")
    yield case("ipv4-greatest", "The lowest and the highest address.", "255.255.255.255", "255.255.255.255")
    why = "The port is removed: it differs for each connection."
    yield from each("ipv4-port", why, "192.0.2.1", "192.0.2.1:8080", "192.0.2.1:0", "192.0.2.1:65535", fault=[91])
    yield from each(
        "ipv4-named-port", "In RFC 7239 a port can be a name.", "192.0.2.1", "192.0.2.1:_a", "192.0.2.1:_.-Z9"
    )
    why = "An IPv4 address written as IPv6 is IPv4, in any spelling."
    yield from each(
        "mapped",
        why,
        "192.0.2.1",
        "::ffff:192.0.2.1",
        "::FFFF:192.0.2.1",
        "::ffff:c000:201",
        "::ffff:C000:0201",
        "0:0:0:0:0:ffff:192.0.2.1",
        "0000:0000:0000:0000:0000:ffff:c000:0201",
        "0::ffff:c000:201",
        "::0:ffff:192.0.2.1",
        fault=[91],
    )
    why = "An IPv4 address written by NAT64 (RFC 6052) is IPv4. So clients behind one translator have different keys."
    yield from each(
        "nat64", why, "203.0.113.7", "64:ff9b::203.0.113.7", "64:ff9b::cb00:7107", "[64:FF9B::cb00:7107%eth0]:443"
    )
    yield case("nat64-other", why, "64:ff9b::198.51.100.20", "198.51.100.20")
    yield case("nat64-beside", "All 96 bits of the prefix must match.", "64:ff9b::1:0:0", "64:ff9b::/64")
    why = "Brackets, ports and zones are removed."
    yield from each(
        "mapped-dressed", why, "192.0.2.1", "[::ffff:192.0.2.1]", "[::ffff:c000:201]:443", "[::ffff:192.0.2.1%eth0]:1"
    )
    yield from each(
        "ipv4-dressed",
        "They are also removed from IPv4 addresses.",
        "192.0.2.1",
        "[192.0.2.1]",
        "[192.0.2.1]:80",
        "192.0.2.1%a",
    )
    yield case(
        "mapped-prefix", "ipv6_prefix does not change IPv4 addresses.", "::ffff:192.0.2.1", "192.0.2.1", prefix=32
    )


def ipv6():
    why = "The key of an IPv6 address is its network, in one spelling."
    yield from each(
        "ipv6",
        why,
        "2001:db8:1:2::/64",
        "2001:db8:1:2:3:4:5:6",
        "2001:DB8:1:2::",
        "2001:0db8:0001:0002:0000:0000:0000:0001",
        "2001:db8:1:2::192.0.2.1",
        "[2001:db8:1:2::9]",
        "[2001:db8:1:2::9]:443",
        "[2001:db8:1:2::9]:_x",
        "2001:db8:1:2::1%eth0",
        "[2001:db8:1:2::1%25eth0]:443",
        fault=[91, 93],
    )
    yield case("loopback", "The loopback address has a network too.", "::1", "::/64")
    yield case("link-local", "The zone is removed.", "fe80::1%eth0", "fe80::/64")
    yield case("empty-zone", "An empty zone is removed too.", "fe80::1%", "fe80::/64")
    yield case("compatible", "The old IPv4-compatible form is IPv6.", "::192.0.2.1", "::c000:201", prefix=128)
    yield case(
        "local-nat64",
        "A local prefix for NAT64 is not known here, so this is IPv6.",
        "64:ff9b:1::192.0.2.1",
        "64:ff9b:1::/64",
    )
    why = "`::` stands for the first of the longest runs of zeros, never for a single zero."
    for text, says in (
        ("1:0:0:2:0:0:3:4", "1::2:0:0:3:4"),
        ("1:0:0:2:0:0:0:4", "1:0:0:2::4"),
        ("1:0:2:3:4:5:6:7", "1:0:2:3:4:5:6:7"),
        ("0:0:1:2:3:4:5:6", "::1:2:3:4:5:6"),
        ("1:2:3:4:5:6:0:0", "1:2:3:4:5:6::"),
        ("0:1:2:3:4:5:6:0", "0:1:2:3:4:5:6:0"),
        ("0:0:0:0:0:0:0:0", "::"),
        ("1::8", "1::8"),
        ("1:2:3:4:5:6:7::", "1:2:3:4:5:6:7:0"),
        ("::2:3:4:5:6:7:8", "0:2:3:4:5:6:7:8"),
    ):
        yield case(f"spelling-{text}", why, text, says, prefix=128)


def port_without_brackets():
    why = "Some proxies append a port to IPv6 without brackets. One of four or five digits is removed."
    full = "2001:db8:1:2:a:b:c:d"
    yield from each("bare-port", why, full, f"{full}:1024", f"{full}:50000", f"{full}:65535", prefix=128)
    yield case("bare-port-network", why, f"{full}:50000", "2001:db8:1:2::/64")
    yield case("bare-port-gap", why, "2001:db8::7:50000", "2001:db8::7", prefix=128)
    yield case("bare-port-final-gap", why, "2001:db8:::5000", "2001:db8::", prefix=128)
    yield case("bare-port-mapped", why, "::ffff:192.0.2.1:5000", "192.0.2.1")
    why = "If the whole text is an address, its last group is not a port."
    yield case("bare-group", why, "2001:db8::7:5000", "2001:db8::7:5000", prefix=128)
    why = "Only one decimal port of four or five digits is removed, and only from IPv6 without brackets."
    texts = [f"{full}:{port}" for port in ("443", "65536", "050000", "abcd", "_name", "+5000", "5000:5000", "5000%a")]
    texts += [f"[{full}:50000]", f"[{full}]:80:5000", "192.0.2.1:80:5000", "2001:db8::50000", "1:2:3:4:5:6:7:50000"]
    yield from each("bare-port-none", why, None, *texts)


def no_address():
    why = "This is not an address."
    texts = ["", " ", "unknown", "_hidden", "client.example", "localhost", "192.0.2", "192.0.2.1.5", "192.0.2.01"]
    texts += ["192.0.2.256", "192.0.2.-1", "192.0.2.+1", "0x7f.0.0.1", "2130706433", "192.0.2.1 ", " 192.0.2.1"]
    texts += ["192.0.2.1:", "192.0.2.1:65536", "192.0.2.1:000080", "192.0.2.1:+80", "192.0.2.1:80:80", "192.0.2.1:_"]
    texts += ["192.0.2.1:_a/b", "192.0.2.1/32", "192.0.2.1,192.0.2.2", "192..2.1", ".192.0.2.1", "192.0.2.1."]
    texts += ["[::1", "::1]", "[::1]x", "[::1]:", "[::1]:65536", "[]", "[]:80", "[", "]", "%eth0", "[[::1]]"]
    texts += [":", ":::", "1:::2", "1::2::3", "1:2:3:4:5:6:7", "1:2:3:4:5:6:7:8:9", "::1:2:3:4:5:6:7:8"]
    texts += ["1:2:3:4:5:6:7:8::", "12345::", "g::", "::-1", "::1.2.3", "::1.2.3.04", "1.2.3.4::", "1:2.3.4.5::"]
    texts += ["1:2:3:4:5:6:7:1.2.3.4", "::ffff:256.0.0.1", "1:", ":1", "1:2:3:4:5:6:7:", "192.0.2.1\0", "::1\0"]
    texts += ["192.0.2.1\r\n", "１９２.0.2.1", "192。0.2.1", "٣::1", b"\xff\xfe", b"192.0.2.\xb2"]
    texts += ["fe80::1%é", "[192.0.2.1%é]:80", b"fe80::1%\xe9"]
    for index, text in enumerate(texts, 1):
        yield case(f"none-{index}", why, text, None, fault=[91])
    yield case(
        "ten-thousand-digits", "Long input is not an address and causes no harm.", "1" * 10_000, None, fault=[91]
    )
    yield case("ten-thousand-colons", "Long input is not an address and causes no harm.", ":" * 10_000, None)
    yield case("ten-thousand-zeros", "Long input is not an address and causes no harm.", "0" * 10_000 + "::1", None)


def prefixes():
    why = "ipv6_prefix is the number of bits that identify a client. The other bits do not change the key."
    full = "2001:db8:ffff:ffff:ffff:ffff:ffff:ffff"
    for prefix, says in (
        (32, "2001:db8::/32"),
        (33, "2001:db8:8000::/33"),
        (48, "2001:db8:ffff::/48"),
        (56, "2001:db8:ffff:ff00::/56"),
        (63, "2001:db8:ffff:fffe::/63"),
        (64, "2001:db8:ffff:ffff::/64"),
        (65, "2001:db8:ffff:ffff:8000::/65"),
        (96, "2001:db8:ffff:ffff:ffff:ffff::/96"),
        (127, "2001:db8:ffff:ffff:ffff:ffff:ffff:fffe/127"),
        (128, full),
    ):
        yield case(f"prefix-{prefix}", why, full, says, prefix=prefix, fault=[93])
    why = "A client that changes its address within its network keeps its key."
    for host in ("::1", "::2", ":ffff:ffff:ffff:ffff", ":1:2:3:4"):
        yield case(f"one-network{host}", why, f"2001:db8:1:2{host}", "2001:db8:1:2::/64", fault=[93])
    yield case(
        "another-network", "The next network is another client.", "2001:db8:1:3::1", "2001:db8:1:3::/64", fault=[93]
    )


def at_random():
    """Addresses with zeros in many places, and texts that are nearly addresses."""
    dice = Dice(7239, 0)
    for index in range(60):
        groups = [dice.one_of([0, 0, 0, 1, 0xFFFF, dice.between(0, 65535)]) for _ in range(8)]
        text = ":".join(f"{group:x}" for group in groups)
        prefix = dice.between(32, 128)
        found = address.parse(text.encode())
        yield case(f"random-{index}", "A random address.", text, address.key(found, prefix), prefix=prefix)
    for index in range(120):
        text = "".join(
            dice.one_of([":", ":", "::", "0", "1", "ffff", "f", ".", "1.2.3.4"]) for _ in range(dice.between(1, 12))
        )
        found = address.parse(text.encode())
        says = None if found is None else address.key(found, 128)
        yield case(f"scraps-{index}", "Random parts of addresses.", text, says, prefix=128)
