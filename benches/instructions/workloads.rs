//! The Rust workloads of `make bench-instructions`. `compare.py` has the rules that they follow.

use axum::Router;
use axum::routing::get;
use ratelimit_any::{Handle, Options};
use ratelimit_core::Limiter;
use ratelimit_tower::{ClientOptions, KeyFrom, RateLimitLayer};
use std::hint::black_box;
use std::net::{Ipv4Addr, SocketAddr};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

type Outcome = Result<(), Box<dyn std::error::Error>>;

const LIMIT: &str = "1000000000/day";
const KEYS: usize = 1_000;
const REQUEST: &[u8] = b"GET / HTTP/1.1\r\n\
    host: example.com\r\n\
    user-agent: Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0\r\n\
    accept: text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8\r\n\
    accept-language: en-US,en;q=0.5\r\n\
    accept-encoding: gzip, deflate, br\r\n\
    cookie: session=0123456789abcdef\r\n\r\n";

fn main() -> Outcome {
    let arguments: Vec<String> = std::env::args().collect();
    let [_, workload, calls] = &arguments[..] else { return Err("the arguments are WORKLOAD CALLS".into()) };
    let calls = calls.parse()?;
    match workload.as_str() {
        "limiter" => {
            let limiter: Limiter = LIMIT.parse()?;
            repeat(calls, |key| limiter.check(key).is_allowed());
        }
        "handle" => {
            let handle = Handle::open(LIMIT, "api", "memory://")?;
            repeat(calls, |key| handle.check(key).wait().is_allowed());
        }
        "lease" => {
            let jobs = Options::new().open_concurrency(5, None)?;
            repeat(calls, |key| jobs.try_acquire(key).wait().is_ok());
        }
        "axum" => tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(request(calls))?,
        _ => return Err(format!("the workload is {workload}, must be limiter, handle, lease or axum").into()),
    }
    Ok(())
}

/// Calls `getppid`, at which callgrind writes its count and resets it.
fn end_round() {
    #[cfg(unix)]
    black_box(std::os::unix::process::parent_id());
}

// Each workload is a function of its own, so that a change to one does not affect how the others are optimized.
#[inline(never)]
fn repeat(calls: usize, is_allowed: impl Fn(&str) -> bool) {
    let keys: Vec<String> = (0..KEYS).map(|number| format!("tenant-7:user:{number:026}")).collect();
    for _ in 0..2 {
        for key in keys.iter().cycle().take(calls) {
            assert!(is_allowed(key));
        }
        end_round();
    }
}

/// The client shares the server's thread, so the scheduler cannot change how often either is polled.
async fn request(calls: usize) -> Outcome {
    let layer = RateLimitLayer::open(LIMIT, "api", "memory://", KeyFrom::ip(&ClientOptions::default())?)?;
    let app = Router::new().route("/", get(|| async { "hello" })).layer(layer);
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let mut client = TcpStream::connect(listener.local_addr()?).await?;
    tokio::spawn(axum::serve(listener, app.into_make_service_with_connect_info::<SocketAddr>()).into_future());

    let mut response = Vec::with_capacity(1024);
    for _ in 0..2 {
        for _ in 0..calls {
            client.write_all(REQUEST).await?;
            response.clear();
            client.read_buf(&mut response).await?;
            assert!(response.starts_with(b"HTTP/1.1 200") && response.ends_with(b"hello"));
        }
        end_round();
    }
    assert!(String::from_utf8(response)?.contains("\r\nratelimit: "));
    Ok(())
}
