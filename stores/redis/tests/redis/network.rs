//! An address whose server can change, as a name in DNS does.

use ratelimit_testkit::redis::Server;
use std::io;
use std::sync::atomic::{AtomicU16, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio::time::sleep;

pub(crate) struct Network {
    port: u16,
    to: AtomicU16,
    connections: AtomicUsize,
    delay_ms: AtomicU64,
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
            delay_ms: 0.into(),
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
                let ((mut commands, to_client), (replies, mut to_server)) = (client.split(), server.split());
                tokio::select! {
                    result = copy(&mut commands, &mut to_server) => return result.map(drop),
                    result = network.copy_replies(replies, to_client) => return result,
                    () = network.silenced.notified() => {}
                }
                loop {
                    let byte = client.read_u8().await?;
                    network.lost.lock().unwrap().push(byte);
                }
            });
        }
    }

    async fn copy_replies(&self, mut from: ReadHalf<'_>, mut to: WriteHalf<'_>) -> io::Result<()> {
        let mut bytes = vec![0; 65_536];
        while let length @ 1.. = from.read(&mut bytes).await? {
            if let delay_ms @ 1.. = self.delay_ms.load(Ordering::SeqCst) {
                sleep(Duration::from_millis(delay_ms)).await;
            }
            to.write_all(&bytes[..length]).await?;
        }
        Ok(())
    }

    pub(crate) fn delay_replies(&self, delay_ms: u64) {
        self.delay_ms.store(delay_ms, Ordering::SeqCst);
    }

    pub(crate) fn url(&self) -> String {
        format!("redis://127.0.0.1:{}", self.port)
    }

    /// Open connections stay with their server.
    pub(crate) fn lead_to(&self, server: &Server) {
        self.to.store(server.port, Ordering::SeqCst);
    }

    /// Drops whatever the open connections carry from now on, as a firewall does that has forgotten them.
    pub(crate) async fn silence(&self) {
        self.silenced.notify_waiters();
        tokio::task::yield_now().await;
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
