//! Serves examples/login/login.rs, which the build script of tests/docs copies.

use axum::extract::{ConnectInfo, State};
use axum::{Router, routing::post};
use ratelimit_tower::TrustedProxies;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;

include!(concat!(env!("OUT_DIR"), "/login.rs"));

fn variable(name: &str) -> String {
    std::env::var(name).expect("the test sets it")
}

async fn is_valid(_name: &str, password: &str) -> bool {
    let line = format!("{password}\n");
    let compare = move || -> std::io::Result<bool> {
        let mut service = TcpStream::connect(format!("127.0.0.1:{}", variable("PASSWORDS_PORT")))?;
        service.write_all(line.as_bytes())?;
        let mut reply = [0];
        service.read_exact(&mut reply)?;
        Ok(&reply == b"y")
    };
    tokio::task::spawn_blocking(compare).await.expect("it does not panic").expect("the service replies")
}

/// The body has the name and the password on a line each, because axum is built without its parsers.
async fn handle(
    State(logins): State<Arc<Logins>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    body: String,
) -> Response {
    let Some((name, password)) = body.split_once('\n') else {
        return StatusCode::BAD_REQUEST.into_response();
    };
    logins.log_in(peer, &headers, name, password).await.expect("a store failure is no error")
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let clients = ClientOptions { trusted_proxies: TrustedProxies::Hops(1), ..ClientOptions::default() };
    let logins = Arc::new(Logins::open(&clients, &variable("REDIS_URL"))?);
    let app = Router::new().route("/login", post(handle)).with_state(logins);
    let listener = tokio::net::TcpListener::bind(format!("127.0.0.1:{}", variable("PORT"))).await?;
    println!("listening on {}", listener.local_addr()?);
    axum::serve(listener, app.into_make_service_with_connect_info::<SocketAddr>()).await?;
    Ok(())
}
