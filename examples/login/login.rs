// Limits failed logins in axum: in 10 minutes, 20 for each IP address, and 5 for each account at that address.
// docs/guides/login.md explains the design, and how to check it.
//
// Keep one `Logins` in your state, and call `log_in` from the handler, with the peer from axum's `ConnectInfo`.

use axum::http::{HeaderMap, StatusCode, header::RETRY_AFTER};
use axum::response::{IntoResponse, Response};
use ratelimit_tower::ratelimit_any::check_all;
use ratelimit_tower::ratelimit_core::http::ByIp;
use ratelimit_tower::{AsKey, CallError, ClientOptions, Handle, Key};
use ratelimit_tower::{OpenError, Options};
use std::net::SocketAddr;

struct Logins {
    by_ip: ByIp,
    per_address: Handle,
    per_account: Handle,
}

impl Logins {
    // Behind a proxy, `clients` needs the setting from docs/guides/proxies.md.
    fn open(clients: &ClientOptions, url: &str) -> Result<Logins, OpenError> {
        let store = Options::new().address(url);
        let open = |name, limit| store.clone().name(name).open_str(limit);
        Ok(Logins {
            by_ip: ByIp::new(clients)?,
            per_address: open("login-address", "sliding 20/10m")?,
            per_account: open("login-account", "sliding 5/10m")?,
        })
    }

    async fn log_in(
        &self,
        peer: SocketAddr,
        headers: &HeaderMap,
        name: &str,
        password: &str,
    ) -> Result<Response, CallError> {
        if name.chars().count() > 256 {
            return Ok(StatusCode::BAD_REQUEST.into_response());
        }
        // Do not use the peer's address as the key: behind a proxy, all clients would share it.
        let forwarded = headers.get_all(self.by_ip.forwarding_field());
        let lines: Vec<&[u8]> = forwarded.iter().map(|line| line.as_bytes()).collect();
        let address = self.by_ip.client(Some(peer.ip().into()), &lines).key;
        // Normalize at least as much as your user lookup does.
        let account = Key::parts(&[address.as_str(), &name.trim().to_lowercase()]);
        let attempt =
            check_all(&[(&self.per_address, address.as_key(), 1), (&self.per_account, account.as_key(), 1)]).await?;
        if let Some(denial) = attempt.refusal {
            let wait = [(RETRY_AFTER, denial.retry_after_seconds().unwrap_or(1))];
            return Ok((StatusCode::TOO_MANY_REQUESTS, wait).into_response());
        }
        if !is_valid(name, password).await {
            return Ok(StatusCode::UNAUTHORIZED.into_response());
        }
        // Refund each part once, and only after a right password.
        self.per_address.refund(address, &attempt.decisions[0]).await?;
        self.per_account.refund(&account, &attempt.decisions[1]).await?;
        Ok("welcome".into_response())
    }
}

async fn is_valid(_name: &str, password: &str) -> bool {
    password == "correct horse" // Your password check.
}
