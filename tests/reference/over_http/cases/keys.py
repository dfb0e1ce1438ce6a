from over_http.case import header_case, parts_case

NAME = "keys"
PROBES = "Keys from a header and from several parts."


def cases():
    why = "The key from a header is its value, without blanks at both ends."
    yield header_case("plain", why, ["secret"], b"secret")
    yield header_case("trimmed", why, [" \t secret key\t "], b"secret key")
    yield header_case("case", "Letters stay as they are.", ["Secret"], b"Secret")
    yield header_case("bytes", "So do bytes that are no text.", [b"\xff\x00\xe9 "], b"\xff\x00\xe9")
    yield header_case("other-blanks", "Only spaces and tabs are removed.", ["\r\nkey\u00a0"], "\r\nkey\u00a0".encode())
    why = "A missing or blank header is no key: the request is not limited, or refused if on_missing_key is deny."
    yield header_case("missing", why, [], None, fault=[96])
    yield header_case("empty", why, [""], None, fault=[96])
    yield header_case("blank", why, [" \t "], None, fault=[96])
    yield header_case("blank-lines", why, ["", "\t"], None)
    why = "The first line that is not blank is the key. A further line must not give a client a new limit."
    yield header_case("lines", why, ["a", " b "], b"a")
    yield header_case("lines-with-blank", why, ["", " a", " ", "b"], b"a")
    yield header_case("comma", "A line is not split: a key can contain commas.", ["a, b"], b"a, b")
    yield header_case("long", "A key can have any length.", ["k" * 10_000], b"k" * 10_000)

    why = "Different lists of parts are different keys."
    yield parts_case("two", why, ["a", "bc"], b"1:a2:bc")
    yield parts_case("two-others", why, ["ab", "c"], b"2:ab1:c")
    yield parts_case("one", why, ["1:a2:bc"], b"7:1:a2:bc")
    yield parts_case("none", "A list without parts is a key.", [], b"")
    yield parts_case("empty-part", "A part may be empty.", ["", "a"], b"0:1:a")
    yield parts_case("parts-bytes", "A part can be any bytes.", [b"\x00\xff", "é"], b"2:\x00\xff2:\xc3\xa9")
    why = "A list with a missing part is no key."
    yield parts_case("missing-first", why, [None, "a"], None, fault=[96])
    yield parts_case("missing-last", why, ["a", None], None, fault=[96])
    yield parts_case("missing-all", why, [None], None, fault=[96])
