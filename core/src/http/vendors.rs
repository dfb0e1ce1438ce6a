//! The headers in which servers report their quotas to clients. Each row names its source.

/// The headers of a quota that comes back all at once: the limit, what remains, and the reset.
pub(super) const WINDOWS: [[&str; 3]; 3] = [
    // draft-ietf-httpapi-ratelimit-headers-06.
    ["ratelimit-limit", "ratelimit-remaining", "ratelimit-reset"],
    // GitHub's "Rate limits for the REST API", Discord's "Rate Limits", and Brave Search's "Response Headers".
    ["x-ratelimit-limit", "x-ratelimit-remaining", "x-ratelimit-reset"],
    // Okta's "Rate limit best practices", and X's "Rate limits".
    ["x-rate-limit-limit", "x-rate-limit-remaining", "x-rate-limit-reset"],
];

/// The header that marks a response as GitHub's. Its "Best practices for using the REST API" ask for at least a minute
/// after a denial that states no wait, and for exponentially longer waits after further ones.
pub(super) const GITHUB: &str = "x-github-request-id";

/// The headers of a quota that refills continuously. Its reset is the time until it is full.
pub(super) struct Bucket {
    pub unit: Unit,
    pub limit: &'static str,
    pub remaining: &'static str,
    pub reset: &'static str,
}

/// What a bucket counts.
pub(super) enum Unit {
    Requests,
    Tokens,
}

/// Builds a row from the text before and after `limit`, `remaining` and `reset`.
macro_rules! bucket {
    ($unit:ident, $before:literal, $after:literal) => {
        Bucket {
            unit: Unit::$unit,
            limit: concat!($before, "limit", $after),
            remaining: concat!($before, "remaining", $after),
            reset: concat!($before, "reset", $after),
        }
    };
}

pub(super) const BUCKETS: [Bucket; 7] = [
    // OpenAI's guide "Rate limits". Groq's page "Rate Limits" has the first two.
    bucket!(Requests, "x-ratelimit-", "-requests"),
    bucket!(Tokens, "x-ratelimit-", "-tokens"),
    bucket!(Tokens, "x-ratelimit-", "-project-tokens"),
    // Anthropic's "Rate limits", section "Response headers".
    bucket!(Requests, "anthropic-ratelimit-requests-", ""),
    bucket!(Tokens, "anthropic-ratelimit-tokens-", ""),
    bucket!(Tokens, "anthropic-ratelimit-input-tokens-", ""),
    bucket!(Tokens, "anthropic-ratelimit-output-tokens-", ""),
];
