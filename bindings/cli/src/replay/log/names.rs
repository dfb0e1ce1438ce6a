//! The names under which servers, proxies and clouds write the time, the client, the path and the user.

use super::request::Part;
use crate::replay::log::field::Field;

/// Vendors' names of a request's start, which is preferred to the time when its line was written. `start_time` is not
/// among them: beside another timestamp it can be the start of a session or a booking.
pub(super) const STARTS: &[&str] =
    &["StartUTC", "StartLocal", "EdgeStartTimestamp", "request_creation_time", "requestTimeEpoch"];

/// Names of the line's timestamp. The first that holds a time is used, so nginx's `msec` is before its whole seconds.
pub(super) const TIMES: &[&str] = &[
    "msec",
    "time",
    "timestamp",
    "@timestamp",
    "ts",
    "datetime",
    "time_iso8601",
    "time_local",
    "requestTime",
    "start_time",
    "eventTime",
    CLOUDFRONT_MS,
];

/// CloudFront's optional timestamp with milliseconds. Its others have whole seconds.
pub(super) const CLOUDFRONT_MS: &str = "timestamp(ms)";

/// Names of the client's address. The first that has a value is used.
pub(super) const IPS: &[&str] = &[
    "ip",
    "client_ip",
    "clientip",
    "remote_ip",
    "remote_addr",
    "ClientHost",
    "request.client_ip",
    "request.remote_ip",
    "client.ip",
    "source.ip",
    "httpRequest.remoteIp",
    "request.remote_addr",
    "ClientIP",
    "clientIp",
    "clientIP",
    "ClientAddr",
    "httpRequest.clientIp",
    "properties.clientIP",
    "properties.clientIp",
    "sourceIPAddress",
    "remote_host",
    "c-ip",
    "x_forwarded_for",
    "http_x_forwarded_for",
    "req.remoteAddress",
    "req.ip",
    "remoteAddress",
];

/// The headers in which proxies report the client's address. The first that has an address is used.
const FORWARDING_HEADERS: [&str; 5] =
    ["X-Forwarded-For", "Forwarded", "CF-Connecting-IP", "True-Client-IP", "X-Real-IP"];

/// Returns the names under which logs have the forwarding headers, the best first.
pub(super) fn forwarding_headers() -> Vec<String> {
    let mut names = ["xff", "forwarded_for", "forwardedFor", "xForwardedFor", "proxy_add_x_forwarded_for"]
        .map(str::to_owned)
        .to_vec();
    for header in FORWARDING_HEADERS {
        let lower = header.to_ascii_lowercase();
        let snake = lower.replace('-', "_");
        // Servers in Go, such as Caddy and Traefik, capitalize only the first letter of each word.
        let go = header.replace("CF", "Cf").replace("IP", "Ip");
        // The prefixes are those of nginx, Traefik and W3C logs.
        names.extend([format!("http_{snake}"), format!("request_{go}"), format!("cs({header})")]);
        names.extend([header.to_owned(), go, lower, snake]);
    }
    names
}

/// Names of the path, of a URL or of a whole request line.
pub(super) const PATHS: &[&str] = &[
    "path",
    "uri",
    "request_uri",
    "url",
    "RequestPath",
    "request",
    "request.uri",
    "url.path",
    "httpRequest.requestUrl",
    "ClientRequestURI",
    "ClientRequestPath",
    "httpRequest.uri",
    "properties.requestUri",
    "requestUri",
    "cs-uri-stem",
    "req.url",
];

/// Names of the user.
pub(super) const USERS: &[&str] = &[
    "user",
    "user_id",
    "username",
    "remote_user",
    "ClientUsername",
    "user.id",
    "user.name",
    "request.user_id",
    "cs-username",
];

/// Returns the names to look for in a format whose values have names, the best first. The names of common logs are
/// known too, so `bytes` finds nginx's `body_bytes_sent`.
pub(super) fn places(field: &Field) -> Vec<(&str, Part)> {
    let whole = |names: &[&'static str]| names.iter().map(|name| (*name, Part::Whole)).collect::<Vec<_>>();
    let name = match field {
        Field::Ip(None) | Field::Forwarded(_) => return whole(IPS),
        Field::User => return whole(USERS),
        Field::Path(None) => return PATHS.iter().map(|name| (*name, Part::Path)).collect(),
        Field::Path(Some(name)) => return vec![(name, Part::Path)],
        Field::Ip(Some(name)) | Field::Named(name) => name,
    };
    let others = match &name[..] {
        "host" | "ip" => whole(IPS),
        "user" => whole(USERS),
        "path" => places(&Field::Path(None)),
        "method" => vec![("request_method", Part::Whole), ("cs-method", Part::Whole), ("request", Part::Method)],
        "target" => vec![("request_uri", Part::Whole), ("request", Part::Target)],
        "protocol" => vec![
            ("server_protocol", Part::Whole),
            ("cs-version", Part::Whole),
            ("cs-protocol-version", Part::Whole),
            ("request", Part::Protocol),
        ],
        "status" => whole(&["sc-status"]),
        "bytes" => whole(&["body_bytes_sent", "bytes_sent", "sc-bytes"]),
        "referer" => whole(&["http_referer", "cs(Referer)"]),
        "agent" => whole(&["http_user_agent", "cs(User-Agent)"]),
        _ => Vec::new(),
    };
    std::iter::once((&name[..], Part::Whole)).chain(others).collect()
}
