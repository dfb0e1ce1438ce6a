use super::{DEADLINE, HandshakeError, Introduced, Introduction, MAGIC, VERSION, introduce};
use crate::net::frame::{Frame, Member};
use crate::net::tls::{Certificates, PROOF, Role, Tls};
use crate::node::NodeId;
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use std::sync::mpsc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::Instant;

const SECRET: &[u8] = b"an example of a secret, 32 bytes";

fn process(cluster: &str, number: u64) -> Introduction {
    let member = Member { id: NodeId { started_ms: number, random: number }, renewed: 0 };
    Introduction {
        cluster: cluster.into(),
        member,
        port: 7946,
        announce: None,
        knows: vec![super::SLICES.into(), "later".into()],
    }
}

/// Keeps tokio's paused clock from jumping to the handshake's deadline, until the result is dropped.
fn hold_clock() -> mpsc::Sender<()> {
    let (guard, released) = mpsc::channel();
    tokio::task::spawn_blocking(move || released.recv());
    guard
}

/// What both ends of a new connection find out: the one that dialled, and the one that listens.
async fn meet(
    (dialler, dialler_tls): (&Introduction, Option<&Tls>),
    (listener, listener_tls): (&Introduction, Option<&Tls>),
) -> (Result<Introduction, HandshakeError>, Result<Introduction, HandshakeError>) {
    let _held = hold_clock();
    let port = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let dial = async {
        let socket = TcpStream::connect(port.local_addr().unwrap()).await.unwrap();
        let Introduced { connection, peer, .. } = introduce(socket, Role::Dialler, dialler_tls, dialler).await?;
        connection.send(Frame::Links(Vec::new()));
        connection.flush();
        Ok((connection, peer))
    };
    let listen = async {
        let (socket, _) = port.accept().await.unwrap();
        introduce(socket, Role::Listener, listener_tls, listener).await.map(|introduced| introduced.peer)
    };
    let (dialled, listened) = tokio::join!(dial, listen);
    (dialled.map(|(_, peer)| peer), listened)
}

fn secret(secret: &[u8]) -> Tls {
    Tls::with_secret(secret).unwrap()
}

#[tokio::test(start_paused = true)]
async fn processes_with_one_secret_find_out_who_the_other_is() {
    let (a, b) = (process("shop", 1), process("shop", 2));
    let (at_a, at_b) = meet((&a, Some(&secret(SECRET))), (&b, Some(&secret(SECRET)))).await;
    assert_eq!((at_a.unwrap(), at_b.unwrap()), (b.clone(), a.clone()));
    let (at_a, at_b) = meet((&a, None), (&b, None)).await;
    assert_eq!((at_a.unwrap(), at_b.unwrap()), (b, a));
}

#[tokio::test(start_paused = true)]
async fn another_secret_gets_no_answer() {
    let (a, b) = (process("shop", 1), process("shop", 2));
    let other = secret(b"another secret with its 32 bytes");
    let (at_a, at_b) = meet((&a, Some(&other)), (&b, Some(&secret(SECRET)))).await;
    assert!(matches!(at_a, Err(HandshakeError::Closed)), "{at_a:?}");
    assert!(matches!(at_b, Err(HandshakeError::WrongSecret)), "{at_b:?}");
}

#[tokio::test(start_paused = true)]
async fn a_paused_process_is_not_mistaken_for_one_with_another_secret() {
    let paused = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let socket = TcpStream::connect(paused.local_addr().unwrap()).await.unwrap();
    let error = introduce(socket, Role::Dialler, Some(&secret(SECRET)), &process("shop", 1)).await.unwrap_err();
    let cause = "the handshake timed out after 2s; a process is paused or overloaded, or packets are lost";
    assert_eq!(error.to_string(), cause);
}

#[tokio::test(start_paused = true)]
async fn both_ends_notice_that_only_one_uses_tls() {
    let (a, b) = (process("shop", 1), process("shop", 2));
    let (at_a, at_b) = meet((&a, None), (&b, Some(&secret(SECRET)))).await;
    assert!(
        matches!((&at_a, &at_b), (Err(HandshakeError::Encrypted), Err(HandshakeError::Plaintext))),
        "{at_a:?} {at_b:?}"
    );
    let (at_a, at_b) = meet((&a, Some(&secret(SECRET))), (&b, None)).await;
    assert!(
        matches!((&at_a, &at_b), (Err(HandshakeError::Closed), Err(HandshakeError::Encrypted))),
        "{at_a:?} {at_b:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn both_ends_name_the_other_cluster() {
    let (a, b) = (process("shop", 1), process("blog", 2));
    let (at_a, at_b) = meet((&a, Some(&secret(SECRET))), (&b, Some(&secret(SECRET)))).await;
    assert_eq!(at_a.unwrap_err().to_string(), "it belongs to the cluster \"blog\"");
    assert_eq!(at_b.unwrap_err().to_string(), "it belongs to the cluster \"shop\"");
}

#[tokio::test(start_paused = true)]
async fn another_version_is_named() {
    let _held = hold_clock();
    let port = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut newer = TcpStream::connect(port.local_addr().unwrap()).await.unwrap();
    let mut bytes = Vec::new();
    let content = [MAGIC, &[VERSION + 1], &[0; PROOF], b"what a later version adds"].concat();
    Frame::Introduction(content).write(&mut bytes).unwrap();
    newer.write_all(&bytes).await.unwrap();
    let met = introduce(port.accept().await.unwrap().0, Role::Listener, None, &process("shop", 1)).await;
    assert_eq!(met.unwrap_err().to_string(), "it has version 2 of the protocol, this process has version 1");
}

#[tokio::test(start_paused = true)]
async fn certificates_of_one_authority_are_accepted_and_others_are_not() {
    struct Authority(String, Issuer<'static, KeyPair>);
    let authority = |name: &str| {
        let mut params = CertificateParams::new(vec![name.into()]).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        let pem = params.self_signed(&key).unwrap().pem();
        Authority(pem, Issuer::new(params, key))
    };
    let (ours, theirs) = (authority("ours"), authority("theirs"));
    let tls = |(signer, trusted): (&Authority, &Authority)| {
        let key = KeyPair::generate().unwrap();
        let cert = CertificateParams::new(vec!["app".into()]).unwrap().signed_by(&key, &signer.1).unwrap();
        let (cert, key, ca) = (cert.pem().into(), key.serialize_pem().into(), trusted.0.clone().into());
        Tls::with_certificates(&Certificates { cert, key, ca }).unwrap()
    };
    let (a, b) = (process("shop", 1), process("shop", 2));
    let (at_a, at_b) = meet((&a, Some(&tls((&ours, &ours)))), (&b, Some(&tls((&ours, &ours))))).await;
    assert_eq!((at_a.unwrap(), at_b.unwrap()), (b.clone(), a.clone()));
    let (at_a, at_b) = meet((&a, Some(&tls((&theirs, &ours)))), (&b, Some(&tls((&ours, &ours))))).await;
    assert!(at_a.is_err() && at_b.is_err(), "the process that dialled has a certificate of another authority");
    let (at_a, at_b) = meet((&a, Some(&tls((&ours, &ours)))), (&b, Some(&tls((&theirs, &ours))))).await;
    assert!(at_a.is_err() && at_b.is_err(), "the process that listens has a certificate of another authority");
}

#[tokio::test(start_paused = true)]
async fn a_silent_stranger_is_cut_off_and_learns_nothing() {
    for tls in [None, Some(secret(SECRET))] {
        let port = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let start = Instant::now();
        let mut stranger = TcpStream::connect(port.local_addr().unwrap()).await.unwrap();
        stranger.write_all(&[22]).await.unwrap();
        let (socket, _) = port.accept().await.unwrap();
        let met = introduce(socket, Role::Listener, tls.as_ref(), &process("shop", 1)).await;
        assert!(matches!(met, Err(HandshakeError::TimedOut)) && start.elapsed() >= DEADLINE, "{met:?}");
        let mut heard = Vec::new();
        let _ = stranger.read_to_end(&mut heard).await;
        assert!(heard.is_empty(), "{heard:?}");
    }
}

#[test]
fn a_short_secret_is_an_error() {
    let error = Tls::with_secret(b"12345678").unwrap_err().to_string();
    assert!(error.starts_with("secret has 8 bytes, but needs at least 32"), "{error}");
}
