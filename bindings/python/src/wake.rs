//! Wakes Python event loops from any thread, without the GIL.

use pyo3::prelude::*;
use ratelimit_any::{above_standard_streams, process_id};
use std::io::{self, Read, Write};
use std::mem;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::task::{Wake, Waker};

#[cfg(windows)]
use std::net::TcpStream as Socket;
#[cfg(unix)]
use std::os::unix::net::UnixStream as Socket;

/// A socket that becomes readable when calls are woken. One event loop watches it.
#[pyclass(frozen, name = "_Notifier", module = "ratelimit._ratelimit")]
pub(crate) struct Notifier(Arc<Woken>);

struct Woken {
    tokens: Mutex<Vec<u64>>,
    /// The reader and the writer. `fileno` opens them; as long as that fails, Python polls `take`.
    sockets: OnceLock<(Socket, Socket)>,
    process: u32,
}

#[pymethods]
impl Notifier {
    #[new]
    fn new() -> Notifier {
        crate::exit::protect_thread();
        Notifier(Arc::new(Woken { tokens: Mutex::default(), sockets: OnceLock::new(), process: process_id() }))
    }

    #[cfg(unix)]
    fn fileno(&self) -> io::Result<i32> {
        self.0.reader().map(std::os::fd::AsRawFd::as_raw_fd)
    }

    #[cfg(windows)]
    fn fileno(&self) -> io::Result<u64> {
        self.0.reader().map(std::os::windows::io::AsRawSocket::as_raw_socket)
    }

    /// Drains the tokens of the calls that were woken, in FIFO order.
    fn take(&self) -> Vec<u64> {
        if self.is_inherited() {
            return Vec::new();
        }
        // Drain the socket first, so that a token pushed after the list is taken makes it readable again.
        if let Some((reader, _)) = self.0.sockets.get() {
            let _ = (&*reader).read(&mut [0; 64]);
        }
        mem::take(&mut self.0.tokens())
    }

    /// Returns whether the notifier was inherited from the parent process in a fork.
    fn is_inherited(&self) -> bool {
        self.0.process != process_id()
    }
}

impl Notifier {
    pub(crate) fn waker(&self, token: u64) -> Waker {
        Arc::new(TokenWaker { woken: Arc::clone(&self.0), token }).into()
    }
}

impl Woken {
    fn reader(&self) -> io::Result<&Socket> {
        if let Some((reader, _)) = self.sockets.get() {
            return Ok(reader);
        }
        let (reader, writer) = above_standard_streams(socket_pair)?;
        reader.set_nonblocking(true)?;
        writer.set_nonblocking(true)?;
        let (reader, _) = self.sockets.get_or_init(|| (reader, writer));
        if !self.tokens().is_empty() {
            self.signal();
        }
        Ok(reader)
    }

    fn signal(&self) {
        if let Some((_, writer)) = self.sockets.get() {
            // It fails only if the socket is full, and then it is readable.
            let _ = (&*writer).write(&[1]);
        }
    }

    fn tokens(&self) -> MutexGuard<'_, Vec<u64>> {
        self.tokens.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Woken {
    fn drop(&mut self) {
        if self.process != process_id() {
            // The child of a fork may have closed the descriptors, and opened its own files under their numbers.
            mem::forget(self.sockets.take());
        }
    }
}

struct TokenWaker {
    woken: Arc<Woken>,
    token: u64,
}

impl Wake for TokenWaker {
    fn wake(self: Arc<TokenWaker>) {
        if self.woken.process != process_id() {
            return;
        }
        let mut tokens = self.woken.tokens();
        tokens.push(self.token);
        if tokens.len() == 1 {
            drop(tokens);
            self.woken.signal();
        }
    }
}

#[cfg(unix)]
fn socket_pair() -> io::Result<(Socket, Socket)> {
    Socket::pair()
}

#[cfg(windows)]
fn socket_pair() -> io::Result<(Socket, Socket)> {
    let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
    let writer = Socket::connect(listener.local_addr()?)?;
    writer.set_nodelay(true)?;
    loop {
        let (reader, peer) = listener.accept()?;
        if peer == writer.local_addr()? {
            return Ok((reader, writer));
        }
    }
}
