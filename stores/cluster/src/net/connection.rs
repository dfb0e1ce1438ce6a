//! One TCP connection, encrypted or not. Any thread can send; one task reads.

use crate::net::fork::NotInherited;
use crate::net::frame::Frame;
use socket2::SockRef;
use std::io::{self, ErrorKind, Read, Write};
use std::net::Shutdown;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError, TryLockError};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::Notify;

/// A connection is closed when this many bytes are buffered for a peer that does not read.
const MAX_WAITING: usize = 160 << 20;
/// Bytes that are read in one step.
const READ: usize = 32 << 10;
/// Bytes that are encrypted in one step.
const STEP: usize = 256 << 10;

#[derive(Debug)]
pub(crate) struct Connection {
    _not_inherited: NotInherited,
    socket: OwnedWriteHalf,
    is_encrypted: bool,
    /// Frames that are not written yet. Their order is the order of `send`.
    frames: Mutex<Vec<Frame>>,
    state: Mutex<State>,
    /// The task in `write_rest` has something to do.
    rest: Notify,
    closed: AtomicBool,
}

#[derive(Debug)]
struct State {
    tls: Option<rustls::Connection>,
    /// Bytes of frames, and how many of them are written.
    bytes: Vec<u8>,
    written: usize,
}

/// The end of a connection that is read. One task has it.
#[derive(Debug)]
pub(crate) struct Incoming {
    socket: OwnedReadHalf,
    /// What arrived and is not decrypted yet.
    bytes: Vec<u8>,
}

impl Connection {
    pub(crate) fn new(socket: TcpStream, tls: Option<rustls::Connection>) -> (Connection, Incoming) {
        let (incoming, socket) = socket.into_split();
        let connection = Connection {
            _not_inherited: NotInherited::new(socket.as_ref()),
            socket,
            is_encrypted: tls.is_some(),
            frames: Mutex::default(),
            state: Mutex::new(State { tls, bytes: Vec::new(), written: 0 }),
            rest: Notify::new(),
            closed: AtomicBool::new(false),
        };
        (connection, Incoming { socket: incoming, bytes: Vec::new() })
    }

    /// Queues a frame. `flush` writes it.
    pub(crate) fn send(&self, frame: Frame) {
        lock(&self.frames).push(frame);
    }

    /// Writes queued frames until the socket would block.
    pub(crate) fn flush(&self) {
        loop {
            // Whoever has the lock looks at the frames again afterwards, so none is forgotten.
            let mut state = match self.state.try_lock() {
                Ok(state) => state,
                Err(TryLockError::Poisoned(poisoned)) => poisoned.into_inner(),
                Err(TryLockError::WouldBlock) => return,
            };
            let result = self.write(&mut state);
            drop(state);
            match result {
                Ok(true) => {}
                Ok(false) => return self.rest.notify_one(),
                Err(_) => return self.close(),
            }
            if lock(&self.frames).is_empty() {
                return;
            }
        }
    }

    /// Schedules a flush, which batches the frames that other tasks send until then.
    pub(crate) fn flush_later(&self) {
        self.rest.notify_one();
    }

    /// Writes what `flush` left, until the connection is closed.
    pub(crate) async fn write_rest(&self) {
        loop {
            self.rest.notified().await;
            tokio::task::yield_now().await;
            if self.socket.writable().await.is_err() || self.is_closed() {
                return;
            }
            self.flush();
        }
    }

    /// Ends the connection. The tasks that read and write it end too.
    pub(crate) fn close(&self) {
        self.closed.store(true, Ordering::Relaxed);
        // Fails if the peer closed first.
        let _ = SockRef::from(self.socket.as_ref()).shutdown(Shutdown::Both);
        self.rest.notify_one();
    }

    fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Relaxed)
    }

    /// Completes the TLS handshake. Appends what the peer sent after it.
    pub(crate) async fn handshake(&self, incoming: &mut Incoming, into: &mut Vec<u8>) -> io::Result<()> {
        self.flush();
        while self.with_tls(|tls| Ok(tls.is_handshaking()))? == Some(true) {
            self.receive(incoming, into).await?;
        }
        Ok(())
    }

    /// Calls a function with the state of TLS.
    pub(crate) fn with_tls<T>(
        &self,
        f: impl FnOnce(&rustls::Connection) -> Result<T, rustls::Error>,
    ) -> io::Result<Option<T>> {
        lock(&self.state).tls.as_ref().map(f).transpose().map_err(io::Error::other)
    }

    /// Waits for bytes and appends them.
    pub(crate) async fn read(&self, incoming: &mut Incoming, into: &mut Vec<u8>) -> io::Result<()> {
        let before = into.len();
        while into.len() == before {
            self.receive(incoming, into).await?;
        }
        Ok(())
    }

    /// Waits for bytes, and appends what can be decrypted.
    async fn receive(&self, incoming: &mut Incoming, into: &mut Vec<u8>) -> io::Result<()> {
        // If less arrives than there is room for, the socket is known to be empty.
        if !self.is_encrypted {
            into.reserve(READ);
            let read = incoming.socket.read_buf(into).await?;
            return if read == 0 { Err(ErrorKind::UnexpectedEof.into()) } else { Ok(()) };
        }
        incoming.bytes.clear();
        incoming.bytes.reserve(READ);
        if incoming.socket.read_buf(&mut incoming.bytes).await? == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        let result = self.decrypt(&incoming.bytes, into);
        // A sender may have found the lock taken.
        if !lock(&self.frames).is_empty() {
            self.flush();
        }
        result
    }

    fn decrypt(&self, mut bytes: &[u8], into: &mut Vec<u8>) -> io::Result<()> {
        let mut state = lock(&self.state);
        let Some(tls) = &mut state.tls else { return Ok(()) };
        while !bytes.is_empty() {
            tls.read_tls(&mut bytes)?;
            let result = tls.process_new_packets();
            // A handshake response, or the alert that explains a failure.
            while tls.wants_write() && tls.write_tls(&mut Socket(&self.socket)).is_ok() {}
            result.map_err(io::Error::other)?;
            // `WouldBlock` only means that all plaintext so far has been read.
            match tls.reader().read_to_end(into) {
                Err(error) if error.kind() != ErrorKind::WouldBlock => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }

    /// Returns whether everything is written.
    fn write(&self, state: &mut State) -> io::Result<bool> {
        loop {
            let frames = std::mem::take(&mut *lock(&self.frames));
            for frame in &frames {
                frame.write(&mut state.bytes).map_err(|_| ErrorKind::InvalidData)?;
            }
            if state.bytes.len() - state.written > MAX_WAITING {
                log::warn!("a process of the cluster does not read what it is sent; the connection is closed");
                return Err(ErrorKind::OutOfMemory.into());
            }
            let left = &state.bytes[state.written..];
            let result = match &mut state.tls {
                Some(tls) if tls.wants_write() => tls.write_tls(&mut Socket(&self.socket)).map(|_| 0),
                _ if left.is_empty() => {
                    state.bytes.shrink_to(STEP);
                    return Ok(true);
                }
                Some(tls) => tls.writer().write(&left[..left.len().min(STEP)]),
                None => self.socket.try_write(left),
            };
            match result {
                Ok(written) => {
                    state.written += written;
                    if state.written > state.bytes.len() / 2 {
                        state.bytes.drain(..state.written);
                        state.written = 0;
                    }
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
                Err(error) => return Err(error),
            }
        }
    }
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Adapts the socket to `Write` for rustls. It returns an error instead of blocking.
///
/// It has no vectored write, because `writev` raises SIGPIPE on a broken connection, and a caller's thread writes too.
struct Socket<'a>(&'a OwnedWriteHalf);

impl Write for Socket<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::{Connection, Incoming};
    use crate::net::frame::Frame;
    use crate::net::tls::{Role, Tls};
    use std::sync::Arc;
    use tokio::net::{TcpListener, TcpStream};

    async fn pair(tls: Option<&Tls>) -> [(Arc<Connection>, Incoming); 2] {
        let port = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let dialled = TcpStream::connect(port.local_addr().unwrap()).await.unwrap();
        let start = |socket, role| {
            let (connection, incoming) = Connection::new(socket, tls.map(|tls| tls.start(role).unwrap()));
            (Arc::new(connection), incoming)
        };
        let mut ends = [start(dialled, Role::Dialler), start(port.accept().await.unwrap().0, Role::Listener)];
        let [(dialler, first), (listener, second)] = &mut ends;
        let mut none = [Vec::new(), Vec::new()];
        let [none, nothing] = &mut none;
        tokio::try_join!(dialler.handshake(first, none), listener.handshake(second, nothing)).unwrap();
        ends
    }

    /// Frames are larger than the buffers of the sockets, and several threads send at once.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn frames_arrive_whole_and_in_order() {
        for tls in [None, Some(Tls::with_secret(&[7; 32]).unwrap())] {
            let [(sender, _incoming), (receiver, mut incoming)] = pair(tls.as_ref()).await;
            let rest = sender.clone();
            let rest = tokio::spawn(async move { rest.write_rest().await });
            for first in 0..4_u8 {
                let sender = sender.clone();
                tokio::spawn(async move {
                    for number in 0..50_u8 {
                        let length = if number % 10 == 0 { 2 << 20 } else { 3 };
                        sender.send(Frame::Member([&[first, number][..], &vec![number; length]].concat()));
                        if number % 3 == 0 { sender.flush() } else { sender.flush_later() }
                    }
                });
            }
            let (mut bytes, mut next) = (Vec::new(), [0; 4]);
            while next != [50; 4] {
                receiver.read(&mut incoming, &mut bytes).await.unwrap();
                while let Some((Frame::Member(content), length)) = Frame::read(&bytes).unwrap() {
                    bytes.drain(..length);
                    let (sender, number) = (usize::from(content[0]), content[1]);
                    assert_eq!(number, next[sender]);
                    assert!(content[2..].iter().all(|byte| *byte == number));
                    next[sender] += 1;
                }
            }
            sender.close();
            rest.await.unwrap();
        }
    }
}
