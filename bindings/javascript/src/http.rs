//! HTTP support for middleware and `pacedFetch`. Lists of strings and of header values are passed packed.

use crate::engine::Engine;
use crate::failure::Result;
use crate::number::{decimal, index, to_f64, unsigned, whole};
use crate::pack::{text, unpack};
use crate::slots::DECISION_LENGTH;
use crate::{decision, policy};
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
#[cfg(not(target_os = "unknown"))]
use napi_derive::napi;
use ratelimit_core::Field;
use ratelimit_core::http::{
    Address, AttachedLimit, ByIp, ClientOptions, Outcome, Refusal, ResponseParts, Statuses, Terms, TermsOptions,
    TrustedProxies, credential_key, header_key, pause_with_backoff_ms, respond,
};
#[cfg(target_os = "unknown")]
use wasm_bindgen::prelude::wasm_bindgen;

/// Replaces a decision's kind if the limit was not checked.
const NOT_CHECKED: f64 = -1.0;
/// Separates the parts of a response.
const PART: &str = "\0";

#[cfg_attr(target_os = "unknown", wasm_bindgen)]
#[cfg_attr(not(target_os = "unknown"), napi)]
impl Engine {
    /// Creates a client address resolver that trusts a number of proxy hops, or the proxies in some networks.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn make_client(&self, hops: Option<f64>, networks: &[u8], field: String, ipv6_prefix: f64) -> Result<u32> {
        let trusted_proxies = match hops {
            Some(hops) => TrustedProxies::Hops(whole(Field::TrustedProxies, hops)?),
            None => TrustedProxies::Networks(texts(networks)?),
        };
        let ipv6_prefix = whole(Field::Ipv6Prefix, ipv6_prefix)?;
        let by_ip = ByIp::new(&ClientOptions { trusted_proxies, forwarding_field: field, ipv6_prefix })?;
        Ok(self.state().clients.add(|_| Box::new(by_ip)))
    }

    /// Returns a client's key. `lines` holds the peer address, then the values of the forwarding header. A `!` is
    /// appended if the header was ignored because the peer is not trusted.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn client(&self, maker: u32, lines: &[u8]) -> Result<String> {
        let lines = unpack(lines)?;
        let peer = lines.first().and_then(|peer| Address::parse(peer));
        let client = self.state().clients.get(maker)?.client(peer, lines.get(1..).unwrap_or_default());
        Ok(String::from(client.key.as_str()) + if client.untrusted_field { "!" } else { "" })
    }

    /// Returns the key for the values of a header, as a binary string with one character per byte.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn header_key(&self, lines: &[u8]) -> Result<Option<String>> {
        Ok(header_key(&unpack(lines)?).map(|key| key.iter().copied().map(char::from).collect()))
    }

    /// Returns the key for the values of a header that holds a credential.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn credential_key(&self, lines: &[u8]) -> Result<Option<String>> {
        Ok(header_key(&unpack(lines)?).map(|value| credential_key(&value)))
    }

    /// Creates a limit's response settings: its policy names, its header style and the status for a saturated limiter.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn make_terms(&self, policies: &[f64], names: &[u8], fields: String, saturated_status: f64) -> Result<u32> {
        let (policies, names, fields) = (policy::read(policies)?, texts(names)?, fields.parse()?);
        let saturated_status = whole(Field::SaturatedStatus, saturated_status)?;
        let terms = Terms::new(&policies, &TermsOptions { names, fields, saturated_status })?;
        Ok(self.state().terms.add(|_| Box::new(terms)))
    }

    /// Creates the response settings of a concurrency limit.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn lease_terms(&self, limit: u32, names: &[u8], fields: String, saturated_status: f64) -> Result<u32> {
        let (names, fields) = (texts(names)?, fields.parse()?);
        let saturated_status = whole(Field::SaturatedStatus, saturated_status)?;
        let terms = Terms::concurrency(limit, &TermsOptions { names, fields, saturated_status })?;
        Ok(self.state().terms.add(|_| Box::new(terms)))
    }

    /// Frees response settings.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn free_terms(&self, terms: u32) {
        self.state().terms.remove(terms);
    }

    /// Builds what the limits contribute to a response. Each limit is the ID of its terms, followed by its decision.
    ///
    /// The parts of the result are the headers as alternating lines of names and values, the warning, and any denial.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn respond(&self, limits: &[f64], accept: &[u8]) -> Result<String> {
        let (state, mut read) = (self.state(), Vec::new());
        for limit in limits.as_chunks::<{ 1 + DECISION_LENGTH }>().0 {
            let decision = if limit[1] == NOT_CHECKED { None } else { Some(decision::read(&limit[1..])?) };
            read.push((state.terms.get(index(limit[0]))?, decision));
        }
        let attached: Vec<AttachedLimit<'_>> = read
            .iter()
            .map(|(terms, decision)| match decision {
                Some(decision) => AttachedLimit::new(terms, decision),
                None => AttachedLimit::not_asked(terms),
            })
            .collect();
        let ResponseParts { fields, refusal, warning } = respond(&attached, &unpack(accept)?);
        let fields = fields.iter().fold(String::new(), |all, (name, value)| all + name + "\n" + &**value + "\n");
        Ok(fields + PART + &*warning.unwrap_or_default() + PART + &*refusal.map(parts).unwrap_or_default())
    }

    /// Returns the denial response for a request that has no key.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn missing_key(&self, accept: &[u8]) -> Result<String> {
        Ok(parts(Refusal::missing_key(&unpack(accept)?)))
    }

    /// Returns whether a status earns a refund. The status is 0 without a response, and -1 if an inner limit denied.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn refunds(&self, ranges: &[f64], status: i32) -> Result<bool> {
        let mut read = Vec::new();
        for [first, last] in ranges.as_chunks().0 {
            read.push([whole(Field::RefundIf, *first)?, whole(Field::RefundIf, *last)?]);
        }
        Ok(Statuses::new(&read)?.refunds(match status {
            0 => Outcome::None,
            -1 => Outcome::RefusedWithin,
            status => u16::try_from(status).map_or(Outcome::None, Outcome::Status),
        }))
    }

    /// Returns how many milliseconds a response asks its client to pause. `headers` alternates names and values.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn pause_ms(
        &self,
        status: u16,
        headers: &[u8],
        now_ms: f64,
        max_pause_ms: f64,
        backoff_ms: f64,
    ) -> Result<f64> {
        let headers: Vec<_> = unpack(headers)?.as_chunks().0.iter().map(|&[name, value]| (name, value)).collect();
        Ok(to_f64(pause_with_backoff_ms(
            status,
            &headers,
            unsigned(now_ms),
            unsigned(max_pause_ms),
            unsigned(backoff_ms),
        )))
    }
}

fn parts(Refusal { status, content_type, body }: Refusal) -> String {
    decimal(status.into()) + PART + content_type + PART + &*body
}

fn texts(packed: &[u8]) -> Result<Vec<String>> {
    Ok(unpack(packed)?.into_iter().map(|bytes| text(bytes).into()).collect())
}
