//! The parts of a request line, `GET /a?b HTTP/1.1`.

use memchr::{memchr, memchr2, memrchr};

/// What is wanted of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    Whole,
    Method,
    Target,
    Path,
    Protocol,
}

impl Part {
    /// Returns the part of a value, or `None` if the value does not have it.
    pub(super) fn of(self, value: &[u8]) -> Option<&[u8]> {
        match self {
            Part::Whole => Some(value),
            Part::Method => memchr(b' ', value).map(|end| &value[..end]),
            Part::Target => target(value),
            Part::Path => Some(path(if value.starts_with(b"/") { value } else { target(value).unwrap_or(value) })),
            Part::Protocol => value.rsplitn(2, |&byte| byte == b' ').next().filter(|last| last.starts_with(b"HTTP/")),
        }
    }
}

/// Returns the path of a target or URL, without scheme, host, query and fragment.
pub(super) fn path(target: &[u8]) -> &[u8] {
    let target = &target[..memchr2(b'?', b'#', target).unwrap_or(target.len())];
    match memchr::memmem::find(target, b"://") {
        Some(at) if !target.starts_with(b"/") => {
            let host = &target[at + 3..];
            memchr(b'/', host).map_or(b"/", |slash| &host[slash..])
        }
        _ => target,
    }
}

/// Returns a request line without its method and protocol.
pub(super) fn target(request: &[u8]) -> Option<&[u8]> {
    let after = &request[memchr(b' ', request)? + 1..];
    let end = memrchr(b' ', after).filter(|&end| after[end + 1..].starts_with(b"HTTP/"));
    Some(&after[..end.unwrap_or(after.len())])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(part: Part, value: &str) -> Option<String> {
        part.of(value.as_bytes()).map(|part| String::from_utf8(part.to_vec()).unwrap())
    }

    #[test]
    fn a_request_line_has_its_parts() {
        let line = "GET /a?b#c HTTP/1.1";
        let expected = [
            (Part::Whole, line),
            (Part::Method, "GET"),
            (Part::Target, "/a?b#c"),
            (Part::Path, "/a"),
            (Part::Protocol, "HTTP/1.1"),
        ];
        for (of, text) in expected {
            assert_eq!(part(of, line).as_deref(), Some(text));
        }
        assert_eq!(part(Part::Protocol, "GET /a"), None);
        assert_eq!(part(Part::Method, "\\x16\\x03"), None);
    }

    #[test]
    fn a_path_is_found_in_a_target_a_url_and_a_request() {
        for value in
            ["/a", "/a?b", "https://example.org/a?b", "GET /a HTTP/1.1", "GET http://x:80/a#b HTTP/2", "GET /a"]
        {
            assert_eq!(part(Part::Path, value).as_deref(), Some("/a"), "{value}");
        }
        assert_eq!(part(Part::Path, "http://x").as_deref(), Some("/"));
    }
}
