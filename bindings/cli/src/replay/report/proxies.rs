//! Warnings that a replay limits proxies instead of the visitors behind them.

use crate::replay::args::ReplayArgs;
use crate::replay::log::field::Field;
use crate::replay::log::{Doubt, FEW_ADDRESSES, is_private};
use crate::replay::run::Replayed;
use crate::text::{counted, grouped, printable};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Returns the percentage of the requests up to which a doubt is ignored. `replay --help` states them.
fn tolerated_percent(doubt: &Doubt) -> u64 {
    match doubt {
        // One busy client can prepend addresses, and trusting another proxy would let it choose its key.
        Doubt::LeftOfKey => 50,
        // Health checks do not pass through all proxies.
        Doubt::TooShort | Doubt::NoHeader => 10,
        // A few clients of any public server send a forwarding header of their own.
        _ => 1,
    }
}

/// Returns a message for each doubt that concerns many requests.
pub(super) fn find(args: &ReplayArgs, replayed: &Replayed) -> Vec<String> {
    let is_counted = args.key.fields().iter().any(|field| matches!(field, Field::Forwarded(_)));
    let mut doubts: BTreeMap<&Doubt, u64> = BTreeMap::new();
    for ((doubt, _), requests) in replayed.logs.iter().flat_map(|log| &log.doubts.requests) {
        if let Some(doubt) = doubt {
            *doubts.entry(doubt).or_default() += requests;
        }
    }
    let all = replayed.tally.requests;
    let common = doubts.into_iter().filter(|(doubt, requests)| requests * 100 > all * tolerated_percent(doubt));
    let warnings: Vec<String> =
        common.filter_map(|(doubt, requests)| message(args, replayed, doubt, requests, is_counted)).collect();
    if warnings.is_empty() { few_private_addresses(args, replayed).into_iter().collect() } else { warnings }
}

fn message(args: &ReplayArgs, replayed: &Replayed, doubt: &Doubt, requests: u64, is_counted: bool) -> Option<String> {
    let share = format!("{} of {}", grouped(requests), counted(replayed.tally.requests, "request"));
    let are_visitors = replayed.logs.iter().any(|log| log.doubts.are_suspects_visitors());
    let count = usual_proxies(replayed, doubt);
    let forwarded = key_with(args, &if count == 1 { "forwarded".to_owned() } else { format!("forwarded:{count}") });
    Some(match doubt {
        // What stands in the header's place is a server's address, as in `"$upstream_addr"` or `"$host"`.
        Doubt::Unused if replayed.identities.len() > FEW_ADDRESSES && !are_visitors => return None,
        Doubt::Unused | Doubt::LeftOfKey => format!(
            "{share} have a forwarded address (X-Forwarded-For or a similar header) that is not their key. If they \
             came through your CDN or load balancer, its visitors share a counter here. To limit each visitor, \
             pass --key {forwarded}"
        ),
        Doubt::FirstOfSeveral => format!(
            "the key of {share} is the first of several public addresses in X-Forwarded-For, which a client can \
             forge. The middleware counts from the right. If the number of your proxies varies, keep this key and \
             give the middleware their networks. Otherwise, pass --key {forwarded}"
        ),
        Doubt::TooShort => format!(
            "{share} have fewer forwarded addresses than --key {} counts, so a client could forge its key. If you \
             run fewer proxies, pass --key {forwarded}",
            args.key.text()
        ),
        Doubt::NoHeader => {
            let lack = if requests == replayed.tally.requests {
                "no line has a forwarded address".to_owned()
            } else {
                format!("{share} have no forwarded address")
            };
            format!(
                "{lack}, so the key is the logged address. Add X-Forwarded-For to the server's log format. If it is \
                 there, describe the line with --format and call the header $http_x_forwarded_for, or name the field \
                 that holds the visitor with --key ip:NAME"
            )
        }
        Doubt::InField(name) => {
            let name = printable(name.as_bytes());
            format!(
                "{share} have an address in {name} that is neither their key nor in X-Forwarded-For. If your CDN sets \
                 that header, pass --key {}",
                key_with(args, &format!("ip:{name}"))
            )
        }
        Doubt::Unnamed if are_visitors => format!(
            "{share} have a public address in their line that is not their key. If it is the visitor behind \
             your CDN or load balancer, describe the line with --format, call that value $http_x_forwarded_for, and \
             pass --key {forwarded}"
        ),
        Doubt::Captured if are_visitors && !is_counted => format!(
            "{share} have an address in a captured header that is not their key. If that header is X-Forwarded-For, \
             then to limit each visitor, pass --key {forwarded}"
        ),
        Doubt::Captured if !are_visitors && is_counted => format!(
            "the key of {share} is from a captured header that has at most {FEW_ADDRESSES} different addresses. If \
             that header is Host and not X-Forwarded-For, pass --key {}",
            key_with(args, "ip")
        ),
        Doubt::Unnamed | Doubt::Captured => return None,
    })
}

/// Returns the most common number of proxies, and the lowest among equals, because clients can prepend addresses.
fn usual_proxies(replayed: &Replayed, wanted: &Doubt) -> u8 {
    let mut counts: BTreeMap<u8, u64> = BTreeMap::new();
    for ((doubt, proxies), requests) in replayed.logs.iter().flat_map(|log| &log.doubts.requests) {
        // If only some headers have several addresses, the others tell the number.
        let is_relevant = doubt.as_ref() == Some(wanted) || *wanted == Doubt::FirstOfSeveral;
        if is_relevant && let Some(proxies) = proxies {
            *counts.entry(*proxies).or_default() += requests;
        }
    }
    counts.into_iter().max_by_key(|&(proxies, requests)| (requests, Reverse(proxies))).map_or(1, |(proxies, _)| proxies)
}

/// Returns the text of `--key` with another part for the client.
fn key_with(args: &ReplayArgs, client: &str) -> String {
    let parts = args.key.text().split(',').zip(args.key.fields()).map(|(text, field)| match field {
        Field::Ip(None) | Field::Forwarded(_) => client,
        _ => text.trim(),
    });
    parts.collect::<Vec<_>>().join(",")
}

/// Nine in ten requests come from a few private addresses.
fn few_private_addresses(args: &ReplayArgs, replayed: &Replayed) -> Option<String> {
    let at = args.key.fields().iter().position(|field| *field == Field::Ip(None))?;
    // Beside requests with the header, those without it are the proxies' own, such as health checks.
    if replayed.logs.iter().any(|log| log.forwarded > 0) {
        return None;
    }
    let mut private: BTreeMap<&[u8], u64> = BTreeMap::new();
    for (key, requests) in (0..replayed.identities.len()).map(|number| replayed.identities.get(number)) {
        let key = args.key.part(key, at);
        // The key of an IPv6 address is its network, which for `::1` is `::`.
        let address = key.split(|&byte| byte == b'/').next().unwrap_or(key);
        if address == b"::" || is_private(address) {
            *private.entry(key).or_default() += requests;
        }
    }
    let mut busiest: Vec<(&[u8], u64)> = private.into_iter().collect();
    busiest.sort_by_key(|&(_, requests)| Reverse(requests));
    busiest.truncate(FEW_ADDRESSES);
    let (requests, all) = (busiest.iter().map(|(_, requests)| requests).sum::<u64>(), replayed.tally.requests);
    let addresses: Vec<String> = busiest.iter().map(|(key, _)| printable(key)).collect();
    (all > FEW_ADDRESSES as u64 && requests * 10 >= all * 9).then(|| {
        format!(
            "{} of {} come from private addresses ({}). If these are your proxies, the visitors behind them share a \
             counter here: add X-Forwarded-For to the server's log format, or if it is there, describe the line with \
             --format and call the header $http_x_forwarded_for",
            grouped(requests),
            counted(all, "request"),
            addresses.join(", ")
        )
    })
}
