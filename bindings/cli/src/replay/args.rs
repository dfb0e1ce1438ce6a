//! The arguments of `ratelimit replay`.

use crate::limit::{Limit, rows};
use crate::replay::deciding::order::Order;
use crate::replay::key::KeySpec;
use crate::replay::log::{Choice, Dates, List};
use clap::Args;
use ratelimit_core::DEFAULT_MAX_IDENTITIES;
use std::path::PathBuf;

const REPLAY_WARNINGS: &str = "\
The report warns that the key may be a proxy if:
  - over 1% of the requests have a public forwarded address that was not used, or --key ip took the first of several;
  - over 50% have a public address to the left of the key, as when the N of forwarded:N is too low. A smaller share
    gets no warning, because a few clients can forge such addresses;
  - with --key forwarded:N, over 10% have no header, or fewer than N addresses in it;
  - with --key ip, at least 90% come from up to four private addresses.

It warns that each request may count twice if two formats in one log each cover more than half of the other's requests.

It warns that timestamps in whole seconds are too coarse if a window, or the time in which an empty bucket fills, is
shorter than 5 seconds. Fixed windows of whole seconds, such as 5/s, are not affected.";

/// Test limits on access logs: show which requests would have been denied
///
/// The format of each log is detected, and so are UTF-16, gzip, zstd, bzip2 and xz. Every limit gets the same requests,
/// in the order of their times. The report rounds percentages and times down. A wait in it is the time until the same
/// request would be allowed if no other arrived.
#[derive(Args, Debug)]
#[command(after_long_help = REPLAY_WARNINGS)]
pub(crate) struct ReplayArgs {
    /// Access logs, in any order; - is standard input
    #[arg(value_name = "LOG", required = true)]
    pub(crate) logs: Vec<PathBuf>,

    /// A limit to test, such as "100/minute". Repeat it to compare several
    ///
    /// More examples: "sliding 20/10s", "bucket 10 + 1/s", "5/s; 1000/day".
    #[arg(short, long = "limit", value_name = "LIMIT", required = true)]
    pub(crate) limits: Vec<Limit>,

    /// What to limit by: ip, forwarded, path, user, field:NAME, or several, such as ip,path
    ///
    /// ip is the logged address. If that is private, it is the first address of X-Forwarded-For. forwarded is the last
    /// address of that header, and forwarded:N the Nth from the right.
    ///
    /// ip:NAME and path:NAME take the address or the path from the field with this name. A path has no scheme, host,
    /// query or fragment, and its escapes are not decoded. Of a list of addresses, ip:NAME uses the first. Requests
    /// whose field is missing, empty, - or null are not limited.
    #[arg(short, long, value_name = "KEY", default_value = "ip")]
    pub(crate) key: KeySpec,

    /// How many bits of an IPv6 address identify a client, 32 to 128
    #[arg(long, value_name = "BITS", default_value_t = 64, value_parser = bits)]
    pub(crate) ipv6_prefix: u8,

    /// The field that holds a request's cost, such as bytes. Without it each request costs 1
    ///
    /// A cost is an integer up to 4294967295, which JSON may write as 1.0. Anything else makes a bad line, including a
    /// thousands separator. Requests whose cost is missing or 0 are not limited.
    #[arg(long, value_name = "FIELD")]
    pub(crate) cost: Option<String>,

    /// The field that holds the timestamp, if it has an unusual name
    ///
    /// A number is read as Unix time in seconds, milliseconds, microseconds or nanoseconds, depending on its digits.
    /// The field is used as it is: no duration is subtracted to find the request's start.
    #[arg(long, value_name = "FIELD")]
    pub(crate) time_field: Option<String>,

    /// The format of the logs, if it is not detected: a name, or a log_format of nginx
    #[arg(long, value_name = "FORMAT", long_help = format!(
        "The format of the logs, if it is not detected: a name, or a log_format of nginx, such as\n\
         '$remote_addr [$time_local] \"$request\"'\nLines in any other format are then bad lines.\n\nNames:\n{List}"
    ))]
    pub(crate) format: Option<Choice>,

    /// How to read dates such as 03/04/2024 in CSV and TSV
    ///
    /// Dates such as 3 Apr 2024 and 03.04.2024 need no option. With dots, the day comes first.
    #[arg(long = "date-format", value_name = "FORM")]
    pub(crate) dates: Option<Dates>,

    /// The order in which requests are decided. The default is time, or file with --decisions or --digest
    ///
    /// With file, the time of a request is the timestamp of its line, even if the log also has its start.
    #[arg(long, value_name = "ORDER")]
    pub(crate) order: Option<Order>,

    /// How many keys each limit can track at once
    #[arg(long, value_name = "N", default_value_t = DEFAULT_MAX_IDENTITIES, value_parser = rows)]
    pub(crate) max_identities: u64,

    /// Print the report as JSON, with Unix timestamps and waits in milliseconds
    #[arg(long)]
    pub(crate) json: bool,

    /// Plot requests and denials over time in this SVG file
    ///
    /// An existing file is overwritten, unless it is binary or reads as an access log. FILE can also be a pipe,
    /// such as /dev/stdout.
    #[arg(long, value_name = "FILE")]
    pub(crate) plot: Option<PathBuf>,

    /// Write each decision to this file as a line of JSON. Requires a single limit
    ///
    /// An existing file is overwritten, unless it is binary or reads as an access log. FILE can also be a pipe,
    /// such as /dev/stdout.
    #[arg(long, value_name = "FILE")]
    pub(crate) decisions: Option<PathBuf>,

    /// Print the SHA-256 of the decision lines, to compare implementations
    #[arg(long)]
    pub(crate) digest: bool,
}

impl ReplayArgs {
    /// Returns whether each decision is written or hashed.
    pub(crate) fn logs_decisions(&self) -> bool {
        self.digest || self.decisions.is_some()
    }

    /// Returns the order of the decisions. Other programs compare logged ones with the lines of the file.
    pub(crate) fn order(&self) -> Order {
        self.order.unwrap_or(if self.logs_decisions() { Order::File } else { Order::Time })
    }
}

fn bits(text: &str) -> Result<u8, &'static str> {
    let bits = text.parse().ok().filter(|bits| (32..=128).contains(bits));
    bits.ok_or("must be a whole number from 32 to 128")
}
