//! Finds the address of the client among other words.

use super::combined::split;
use super::forwarded::is_private;
use ratelimit_core::http::Address;
use std::net::IpAddr;
use std::ops::Range;

/// The values before the time.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Client<'a> {
    /// The number of the word that is the client's address, from 1.
    pub(super) word: usize,
    pub(super) host: &'a [u8],
    /// The words among which the client had to be searched, if any.
    pub(super) searched: &'a [u8],
    pub(super) ident: &'a [u8],
    pub(super) user: &'a [u8],
}

impl<'a> Client<'a> {
    /// Finds the client in the text before the time. Returns `None` if there is no text.
    pub(super) fn find(text: &'a [u8]) -> Option<Client<'a>> {
        let mut rest = text;
        // Nearly always the first address is followed by `-`. Words after a `-` can be the user's. A comma begins a list.
        for word in 1.. {
            let Some((host, after)) = split(rest, b' ') else { break };
            if looks_like_ipv4(host) {
                let Some(user) = after.strip_prefix(b"- ") else { break };
                return Some(Client { word, host, searched: b"", ident: b"-", user });
            }
            if (host == b"-" && word > 1) || host.ends_with(b",") {
                break;
            }
            rest = after;
        }
        (!text.is_empty()).then(|| Client::search(text))
    }

    /// Finds the client among several words. It is the last address before the ident, which is `-`. An address of a
    /// private network there can be that of a proxy, so others are preferred. The user name comes after the ident. A
    /// client can choose it, so addresses there count only if there is no other.
    fn search(text: &'a [u8]) -> Client<'a> {
        let words = words(text);
        if let Some(client) = Client::of_lighttpd(text, &words) {
            return client;
        }
        let ident = words.iter().skip(1).position(|word| &text[word.clone()] == b"-").map_or(1, |at| at + 1);
        let addresses: Vec<usize> = (0..words.len()).filter(|&at| is_address(&text[words[at].clone()])).collect();
        let before: Vec<usize> = addresses.iter().copied().filter(|&at| at < ident).collect();
        let public = before.iter().rev().find(|&&at| !is_private(first_address(&text[words[at].clone()])));
        let found = public.or(before.last()).or(addresses.first()).copied();
        // Without an address there are host names. That of the client is before the ident.
        let at = found.unwrap_or(if words.len() > 3 { ident - 1 } else { 0 });
        // A last `-` is the user, not the ident.
        let before_ident = if at < ident && ident + 1 < words.len() { ident - 1 } else { at };
        let rest = text[words[before_ident].end..].trim_ascii_start();
        let (ident, user) = split(rest, b' ').unwrap_or((rest, b"-"));
        let searched = if before_ident > 0 { &text[..words[before_ident].end] } else { b"" };
        Client { word: at + 1, host: &text[words[at].clone()], searched, ident, user }
    }

    /// Reads the client, the `Host` header and the user, as lighttpd logs them. The header is in the place of the
    /// ident, and can be an address too.
    fn of_lighttpd(text: &'a [u8], words: &[Range<usize>]) -> Option<Client<'a>> {
        let [host, ident, user] = <&[_; 3]>::try_from(words).ok()?.clone().map(|word| &text[word]);
        // With a port, the first word is a virtual host.
        str::from_utf8(host).ok()?.parse::<IpAddr>().ok()?;
        let has_address = is_address(ident);
        if ident.contains(&b',') || (has_address && is_private(host) && !is_private(ident)) {
            return None;
        }
        // A CDN's address and a visitor's look the same. The report warns if the second word has many values.
        Some(Client { word: 1, host, searched: if has_address { ident } else { b"" }, ident, user })
    }
}

/// Returns whether a word can be an IPv4 address. Host names and short numbers cannot.
fn looks_like_ipv4(word: &[u8]) -> bool {
    word.len() >= 7 && word[0].is_ascii_digit() && word[word.len() - 1].is_ascii_digit()
}

/// Returns the words of a text. A list with commas, as in `203.0.113.7, 10.0.0.5`, is one word.
fn words(text: &[u8]) -> Vec<Range<usize>> {
    let mut words: Vec<Range<usize>> = Vec::new();
    let mut start = 0;
    for word in text.split(|&byte| byte == b' ') {
        let end = start + word.len();
        match words.last_mut() {
            _ if word.is_empty() => {}
            Some(last) if text[last.end - 1] == b',' => last.end = end,
            _ => words.push(start..end),
        }
        start = end + 1;
    }
    words
}

/// Returns the first address of a list with commas.
fn first_address(list: &[u8]) -> &[u8] {
    list.split(|&byte| byte == b',').next().unwrap_or(list)
}

/// Returns whether a text is an address, or a list of them.
fn is_address(text: &[u8]) -> bool {
    Address::parse(first_address(text)).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_client_is_found_among_other_words() {
        for (before, word, host, user) in [
            ("203.0.113.7 - -", 1, "203.0.113.7", None),
            ("203.0.113.7 - ann lee", 1, "203.0.113.7", Some("ann lee")),
            (
                "203.0.113.7 - a [b] [17/May/2015:10:05:03 +0000] 198.51.100.1 - -",
                1,
                "203.0.113.7",
                Some("a [b] [17/May/2015:10:05:03 +0000] 198.51.100.1 - -"),
            ),
            ("www.example.com:443 203.0.113.7 - ann", 2, "203.0.113.7", Some("ann")),
            ("www.example.com 203.0.113.7 - 198.51.100.1 - -", 2, "203.0.113.7", Some("198.51.100.1 - -")),
            ("192.0.2.10:443 203.0.113.7 - -", 2, "203.0.113.7", None),
            ("0.012 - 203.0.113.7 - -", 3, "203.0.113.7", None),
            ("203.0.113.7 10.0.0.5 - -", 1, "203.0.113.7", None),
            ("10.0.0.5:80 10.0.0.6 - -", 2, "10.0.0.6", None),
            ("203.0.113.7, 10.0.0.5 - -", 1, "203.0.113.7, 10.0.0.5", None),
            ("www.example.com 203.0.113.7, 10.0.0.5, 10.0.0.6 - -", 2, "203.0.113.7, 10.0.0.5, 10.0.0.6", None),
            ("www.example.com - 203.0.113.7 -", 3, "203.0.113.7", None),
            ("203.0.113.7 www.example.com -", 1, "203.0.113.7", None),
            ("203.0.113.7 192.0.2.10 -", 1, "203.0.113.7", None),
            ("203.0.113.7 192.0.2.10:8080 -", 1, "203.0.113.7", None),
            ("203.0.113.7 192.0.2.10 ann", 1, "203.0.113.7", Some("ann")),
            ("192.168.1.7 192.168.1.200 -", 1, "192.168.1.7", None),
            ("2001:db8::a [2001:db8:ffff::1] -", 1, "2001:db8::a", None),
            ("192.0.2.10:443 203.0.113.7 -", 2, "203.0.113.7", None),
            ("10.0.0.5 203.0.113.7 -", 2, "203.0.113.7", None),
            ("192.0.2.10 203.0.113.7, 10.0.0.5 -", 2, "203.0.113.7, 10.0.0.5", None),
            ("2001:db8::a - -", 1, "2001:db8::a", None),
            ("203.0.113.7 - www.example.com -", 1, "203.0.113.7", Some("www.example.com -")),
            ("www.example.com client.example.org - -", 2, "client.example.org", None),
            ("client.example.org id ann", 1, "client.example.org", Some("ann")),
            ("client.example.org", 1, "client.example.org", None),
        ] {
            let client = Client::find(before.as_bytes()).unwrap();
            let text = |value: &[u8]| String::from_utf8(value.to_vec()).unwrap();
            assert_eq!((client.word, text(client.host)), (word, host.to_owned()), "{before}");
            assert_eq!(text(client.user), user.unwrap_or("-"), "{before}");
        }
    }
}
