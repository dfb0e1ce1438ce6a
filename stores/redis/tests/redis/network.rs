//! An address whose server can change, as a name in DNS does.

use crate::server::Server;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, AtomicUsize, Ordering};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};

pub(crate) struct Network {
    port: u16,
    to: AtomicU16,
    connections: AtomicUsize,
}

impl Network {
    pub(crate) async fn start(to: &Server) -> Arc<Network> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let network = Arc::new(Network { port, to: to.port.into(), connections: 0.into() });
        tokio::spawn(network.clone().forward(listener));
        network
    }

    async fn forward(self: Arc<Network>, listener: TcpListener) {
        while let Ok((mut client, _)) = listener.accept().await {
            let to = ("127.0.0.1", self.to.load(Ordering::SeqCst));
            self.connections.fetch_add(1, Ordering::SeqCst);
            tokio::spawn(async move { copy_bidirectional(&mut client, &mut TcpStream::connect(to).await?).await });
        }
    }

    pub(crate) fn url(&self) -> String {
        format!("redis://127.0.0.1:{}", self.port)
    }

    /// Open connections stay with their server.
    pub(crate) fn lead_to(&self, server: &Server) {
        self.to.store(server.port, Ordering::SeqCst);
    }

    /// Returns how many connections were made.
    pub(crate) fn connections(&self) -> usize {
        self.connections.load(Ordering::SeqCst)
    }
}
