//! Starts three processes, does a rolling restart under load, and counts the responses.

use rustix::process::{Pid, Signal, kill_process};
use std::env;
use std::error::Error;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::{Child, Command};
use tokio::task::JoinSet;
use tokio::time::sleep;

/// The number of requests allowed and denied.
#[derive(Default)]
struct Counts {
    allowed: AtomicU32,
    denied: AtomicU32,
}

#[expect(clippy::print_stdout, reason = "it shows what happens")]
pub(crate) async fn run() -> Result<(), Box<dyn Error>> {
    let mut ports = Vec::new();
    for _ in 0..6 {
        // Keep each port bound until all are chosen, so that they are distinct.
        ports.push(TcpListener::bind("127.0.0.1:0").await?);
    }
    let addresses = ports.iter().map(|port| Ok(port.local_addr()?.to_string())).collect::<io::Result<Vec<_>>>()?;
    drop(ports);
    let (visitors, cluster) = addresses.split_at(3);
    let start = |number: usize| -> io::Result<Child> {
        let mut command = Command::new(env::current_exe()?);
        command.arg(&visitors[number]).arg(&cluster[number]).args(cluster).kill_on_drop(true);
        command.env("RATELIMIT_SECRET", "only for this example: 32 bytes or more").spawn()
    };
    let mut services = [start(0)?, start(1)?, start(2)?];
    for address in visitors {
        until_listening(address).await?;
    }
    println!("started three services with a limit of 1000 requests a day for all together");

    let (counts, is_over) = (Arc::new(Counts::default()), Arc::new(AtomicBool::new(false)));
    let mut load = JoinSet::new();
    for visitor in 0..6 {
        let (counts, is_over, visitors) = (counts.clone(), is_over.clone(), visitors.to_vec());
        load.spawn(async move {
            for turn in visitor.. {
                if is_over.load(Ordering::Relaxed) {
                    break;
                }
                // A restarting process refuses the connection; the next request goes to another one.
                match request(&visitors[turn % 3]).await {
                    Ok(200) => _ = counts.allowed.fetch_add(1, Ordering::Relaxed),
                    Ok(429) => _ = counts.denied.fetch_add(1, Ordering::Relaxed),
                    _ => {}
                }
                sleep(Duration::from_millis(15)).await;
            }
        });
    }
    for (number, service) in services.iter_mut().enumerate() {
        sleep(Duration::from_millis(200)).await;
        let id = service.id().ok_or("a service has stopped")?;
        let pid = Pid::from_raw(i32::try_from(id)?).ok_or("a service has no process ID")?;
        kill_process(pid, Signal::TERM)?;
        service.wait().await?;
        *service = start(number)?;
        until_listening(&visitors[number]).await?;
        println!("restarted service {}: {} requests allowed", number + 1, counts.allowed.load(Ordering::Relaxed));
    }
    // Continue well past the limit, to show that no extra request is allowed.
    while counts.denied.load(Ordering::Relaxed) < 500 {
        sleep(Duration::from_millis(100)).await;
    }
    is_over.store(true, Ordering::Relaxed);
    load.join_all().await;
    let allowed = counts.allowed.load(Ordering::Relaxed);
    println!("{allowed} requests allowed, {} denied", counts.denied.load(Ordering::Relaxed));
    if allowed == 1_000 { Ok(()) } else { Err("the services did not keep the limit".into()) }
}

/// Waits until a service accepts requests, which it does once it has joined the cluster.
async fn until_listening(address: &str) -> io::Result<()> {
    let began = Instant::now();
    while let Err(error) = TcpStream::connect(address).await {
        if began.elapsed() > Duration::from_secs(60) {
            return Err(error);
        }
        sleep(Duration::from_millis(20)).await;
    }
    Ok(())
}

/// Sends a request and returns the response status.
async fn request(address: &str) -> Result<u16, Box<dyn Error + Send + Sync>> {
    let mut connection = TcpStream::connect(address).await?;
    connection.write_all(b"GET / HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n").await?;
    let mut response = String::new();
    connection.read_to_string(&mut response).await?;
    Ok(response.split(' ').nth(1).ok_or("no status")?.parse()?)
}
