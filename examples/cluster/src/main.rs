//! A web service whose three processes share one distributed limit through a cluster, with no separate server.
//!
//! ```console
//! $ export RATELIMIT_SECRET=$(openssl rand -hex 32)
//! $ cargo run -p example-cluster -- 127.0.0.1:3000 127.0.0.1:7946 127.0.0.1:7947 &
//! $ cargo run -p example-cluster -- 127.0.0.1:3001 127.0.0.1:7947 127.0.0.1:7946 &
//! $ curl -i localhost:3000/
//! ```
//!
//! The first address is for HTTP, the second is this process's cluster address, and the rest are its peers. Without
//! arguments, the program starts three processes and does a rolling restart under load: see `restart.rs`.
//!
//! A cluster with a secret uses TLS, so `ratelimit-any` needs the features `cluster` and `tls-ring`.

mod restart;

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use ratelimit_any::{Cluster, ClusterConfig, Handle, Options};
use std::env;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

async fn serve(visitors: &str, cluster: &str, others: &[String]) -> Result<(), Box<dyn Error>> {
    let config = ClusterConfig::new(others).listen(cluster).secret(env::var("RATELIMIT_SECRET")?);
    let cluster = Cluster::join(config)?;
    let options = Options::new().name("site").store(Arc::new(cluster.clone()));
    let limiter = options.open_str("sliding 1000/day")?;
    limiter.ready(Duration::from_secs(30)).await?;
    let app = Router::new().route("/", get(hello)).with_state(limiter);

    // On SIGTERM, finish the requests in flight, then hand the counters over to the remaining processes.
    let mut terminate = signal(SignalKind::terminate())?;
    let stopped = async move { _ = terminate.recv().await };
    axum::serve(TcpListener::bind(visitors).await?, app).with_graceful_shutdown(stopped).await?;
    cluster.leave(Duration::from_secs(5)).await;
    Ok(())
}

async fn hello(State(limiter): State<Handle>) -> Result<&'static str, StatusCode> {
    let decision = limiter.check("everyone").await;
    if decision.is_allowed() { Ok("hello\n") } else { Err(StatusCode::TOO_MANY_REQUESTS) }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let addresses: Vec<String> = env::args().skip(1).collect();
    match &addresses[..] {
        [] => restart::run().await,
        [visitors, cluster, others @ ..] => serve(visitors, cluster, others).await,
        _ => Err("give the address for visitors and the one for the cluster".into()),
    }
}
