//! The names under which servers, proxies and clouds write the time, the client, the path and the user.

use super::request::Part;
use crate::field::Field;

/// Names of the time. The first that holds a time is used.
pub(super) const TIMES: &[&str] = &[
    "time",
    "timestamp",
    "@timestamp",
    "ts",
    "datetime",
    "time_iso8601",
    "time_local",
    "msec",
    "StartUTC",
    "EdgeStartTimestamp",
    "requestTime",
    "start_time",
    "eventTime",
];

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

/// Names of the addresses that proxies passed on.
pub(super) const FORWARDED: &[&str] = &[
    "http_x_forwarded_for",
    "x_forwarded_for",
    "X-Forwarded-For",
    "x-forwarded-for",
    "xff",
    "request_X-Forwarded-For",
    "req.headers.x-forwarded-for",
];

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
        Field::Ip(None) => return whole(IPS),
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
