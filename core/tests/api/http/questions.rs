//! The vectors of limits over HTTP.

use ratelimit_core::http::{
    Address, AttachedLimit, ByIp, ClientOptions, Outcome as Ended, Refusal, ResponseParts, Statuses, Terms,
    TermsOptions, TrustedProxies, fields, header_key, join, respond,
};
use ratelimit_core::{AsKey, Error};
use ratelimit_testkit::Failure;
use ratelimit_testkit::http::{self as asked, Outcome, Question, http_cases};
use std::collections::BTreeMap;

use super::syntax;
use crate::subject;

#[test]
fn every_question_has_the_answer_of_the_model() {
    let mut asked: BTreeMap<&str, usize> = BTreeMap::new();
    let mut failures = Vec::new();
    let cases = http_cases().unwrap();
    for case in &cases {
        let (kind, result) = answer(&case.question);
        *asked.entry(kind).or_default() += 1;
        if let Err(difference) = result {
            failures.push(format!("{}: {}\n  {difference}", case.place, case.why));
        }
    }
    println!("{asked:?}");
    assert!(failures.is_empty(), "{} of {} failed\n{}", failures.len(), cases.len(), failures.join("\n"));
    assert_eq!(asked.len(), 7, "a kind of question was not asked");
}

fn answer(question: &Question) -> (&'static str, Result<(), String>) {
    match question {
        Question::Address { text, ipv6_prefix, expect } => {
            let key = Address::parse(&text.0).map(|address| address.key(*ipv6_prefix).as_str().to_owned());
            ("address", same(&expect.key, &key))
        }
        Question::Client { options, peer, lines, expect } => {
            let lines = borrowed(lines);
            let made = ByIp::new(&client_options(options)).map(|by_ip| {
                let client = by_ip.client(peer.as_ref().and_then(|peer| Address::parse(&peer.0)), &lines);
                assert_eq!(client.key.as_key().bytes(), client.key.as_str().as_bytes());
                asked::ClientIs { key: client.key.to_string(), untrusted_field: client.untrusted_field }
            });
            ("client", same(expect, &outcome(made)))
        }
        Question::Header { lines, expect } => {
            let key = header_key(&borrowed(lines)).map(|key| asked::Bytes(key.into_owned()));
            ("header", same(&expect.key, &key))
        }
        Question::Parts { parts, expect } => {
            let parts: Vec<_> = parts.iter().map(|part| part.as_ref().map(|part| part.0.as_slice())).collect();
            let joined = join(&parts).map(|key| asked::Bytes(key.as_key().bytes().to_vec()));
            ("parts", same(&expect.joined, &joined))
        }
        Question::Answer { limits, accept, expect } => ("answer", same(expect, &outcome(answer_to(limits, accept)))),
        Question::MissingKey { accept, expect } => {
            ("missing key", same(&expect.refusal, &plain(Refusal::missing_key(&borrowed(accept)))))
        }
        Question::Refund { refund_if, outcome: ended, expect } => {
            let ended = match ended {
                asked::Ended::Status(status) => Ended::Status(*status),
                asked::Ended::Word(word) if word == "refused_within" => Ended::RefusedWithin,
                asked::Ended::Word(_) => Ended::None,
            };
            let made = Statuses::new(refund_if).map(|statuses| asked::Refund { refund: statuses.refunds(ended) });
            ("refund", same(expect, &outcome(made)))
        }
    }
}

fn answer_to(limits: &[asked::Limit], accept: &[asked::Bytes]) -> Result<asked::Answer, Error> {
    let terms = limits.iter().map(terms).collect::<Result<Vec<_>, _>>()?;
    let decisions: Vec<_> = limits.iter().map(|limit| limit.decision.map(decision)).collect();
    let attached: Vec<_> = terms
        .iter()
        .zip(&decisions)
        .map(|(terms, decision)| match decision {
            Some(decision) => AttachedLimit::new(terms, decision),
            None => AttachedLimit::not_asked(terms),
        })
        .collect();
    let accept = borrowed(accept);
    let ResponseParts { fields: sent, refusal, warning } = respond(&attached, &accept);
    assert_eq!(fields(&attached), sent);
    if let ([terms], [Some(decision)]) = (terms.as_slice(), decisions.as_slice()) {
        assert_eq!(decision.headers(terms), sent);
        assert_eq!(terms.refusal(decision, &accept), refusal);
    }
    syntax::judge(&sent);
    let fields = sent.into_iter().map(|(name, value)| (name.to_owned(), value.into_owned())).collect();
    Ok(asked::Answer { fields, refusal: refusal.map(plain), warning })
}

#[test]
#[cfg(feature = "std")]
fn a_local_refusal_for_exactly_one_second_is_about_the_quota() -> Result<(), Error> {
    let limiter: ratelimit_core::Limiter = "sliding 1/second".parse()?;
    let terms = Terms::new(limiter.policies(), &TermsOptions::default())?;
    let _ = limiter.check_at("ada", 0, 1)?;
    let usual = limiter.check_at("ada", 0, 1)?;
    let mut local = usual;
    (local.degraded, local.decided_by) = (true, ratelimit_core::DecidedBy::Local);
    assert_eq!(terms.refusal(&local, &[]), terms.refusal(&usual, &[]));
    Ok(())
}

fn decision(given: asked::Decided) -> ratelimit_core::Decision {
    let mut decision = subject::given(&given.decision);
    decision.degraded = given.degraded;
    decision
}

fn terms(limit: &asked::Limit) -> Result<Terms, Error> {
    let policies: Vec<_> = match &limit.policies {
        asked::Policies::Numbers(policies) => policies.iter().map(subject::policy).collect(),
        asked::Policies::Text(text) => ratelimit_core::Policy::parse_stack(text)?,
        asked::Policies::Concurrency(_) => Vec::new(),
    };
    let mut options = TermsOptions { names: limit.names.clone(), ..TermsOptions::default() };
    if let Some(word) = &limit.fields {
        options.fields = word.parse()?;
    }
    if let Some(status) = limit.saturated_status {
        options.saturated_status = status;
    }
    match limit.policies {
        asked::Policies::Concurrency(places) => Terms::concurrency(places, &options),
        _ => Terms::new(&policies, &options),
    }
}

fn client_options(given: &asked::ClientOptions) -> ClientOptions {
    let mut options = ClientOptions::default();
    match &given.trusted_proxies {
        Some(asked::Proxies::Hops(hops)) => options.trusted_proxies = TrustedProxies::Hops(*hops),
        Some(asked::Proxies::Networks(networks)) => {
            options.trusted_proxies = TrustedProxies::Networks(networks.clone())
        }
        None => {}
    }
    if let Some(field) = &given.forwarding_field {
        options.forwarding_field.clone_from(field);
    }
    if let Some(prefix) = given.ipv6_prefix {
        options.ipv6_prefix = prefix;
    }
    options
}

fn borrowed(lines: &[asked::Bytes]) -> Vec<&[u8]> {
    lines.iter().map(|line| line.0.as_slice()).collect()
}

fn plain(refusal: Refusal) -> asked::Refusal {
    let Refusal { status, content_type, body } = refusal;
    if content_type == "application/problem+json" {
        let problem: serde_json::Value = serde_json::from_str(&body).expect("a problem is JSON");
        assert_eq!(problem["status"], status);
    }
    asked::Refusal { status: status.into(), content_type: content_type.to_owned(), body }
}

fn outcome<T>(made: Result<T, Error>) -> Outcome<T> {
    match made {
        Ok(answer) => Outcome::Is(answer),
        Err(error) => {
            let Failure { code, name, field, offset } = subject::failure(&error);
            assert!(error.to_string().starts_with(&format!("{field} is ")), "{error}");
            Outcome::Error { error: Failure { code, name, field, offset } }
        }
    }
}

fn same<T: PartialEq + std::fmt::Debug>(expected: &T, got: &T) -> Result<(), String> {
    if expected == got { Ok(()) } else { Err(format!("expected {expected:?}\n  got      {got:?}")) }
}
