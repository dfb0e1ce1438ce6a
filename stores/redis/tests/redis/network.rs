//! An address whose server can change, as a name in DNS does.

use crate::server::Server;
use std::sync::atomic::{AtomicU16, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use tokio::io::{AsyncReadExt, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;

pub(crate) struct Network {
    port: u16,
    to: AtomicU16,
    connections: AtomicUsize,
    silenced: Notify,
    lost: Mutex<Vec<u8>>,
}

impl Network {
    pub(crate) async fn start(to: &Server) -> Arc<Network> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let network = Arc::new(Network {
            port,
            to: to.port.into(),
            connections: 0.into(),
            silenced: Notify::new(),
            lost: Mutex::default(),
        });
        tokio::spawn(network.clone().forward(listener));
        network
    }

    async fn forward(self: Arc<Network>, listener: TcpListener) {
        while let Ok((mut client, _)) = listener.accept().await {
            let to = ("127.0.0.1", self.to.load(Ordering::SeqCst));
            self.connections.fetch_add(1, Ordering::SeqCst);
            let network = self.clone();
            tokio::spawn(async move {
                let mut server = TcpStream::connect(to).await?;
                tokio::select! {
                    result = copy_bidirectional(&mut client, &mut server) => return result.map(drop),
                    () = network.silenced.notified() => {}
                }
                loop {
                    let byte = client.read_u8().await?;
                    network.lost.lock().unwrap().push(byte);
                }
            });
        }
    }

    pub(crate) fn url(&self) -> String {
        format!("redis://127.0.0.1:{}", self.port)
    }

    /// Open connections stay with their server.
    pub(crate) fn lead_to(&self, server: &Server) {
        self.to.store(server.port, Ordering::SeqCst);
    }

    /// Drops whatever the open connections carry from now on, as a firewall does that has forgotten them.
    pub(crate) fn silence(&self) {
        self.silenced.notify_waiters();
    }

    /// Returns how many scripts were sent on silenced connections.
    pub(crate) fn lost_scripts(&self) -> usize {
        String::from_utf8_lossy(&self.lost.lock().unwrap()).matches("\nEVAL").count()
    }

    /// Returns how many connections were made.
    pub(crate) fn connections(&self) -> usize {
        self.connections.load(Ordering::SeqCst)
    }
}
