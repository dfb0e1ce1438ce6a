//! Discovery with slow DNS, a shared port or a process that is too old. The members use loopback sockets, but the test
//! answers each lookup and moves the time.

use super::{Service, Settings};
use crate::call::{ClusterCall, Limit, Operation, Reply, StoredKey};
use crate::config::ClusterConfig;
use crate::joined::Joined;
use crate::net::fork::NotInherited;
use crate::net::{Hub, LastGood};
use crate::node::NodeId;
use crate::warnings::Warnings;
use ratelimit_core::{AsKey, ManualClock, Policy};
use std::cell::RefCell;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::{Arc, Mutex, mpsc};
use std::time::{Duration, Instant};
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;
use tokio::task::yield_now;
use tokio::time::advance;

const NAME: &str = "app.invalid:7946";
const OTHER_NAME: &str = "other.invalid:7946";
/// Real time after which a test fails instead of hanging.
const GIVE_UP: Duration = Duration::from_secs(60);
const STEP_MS: u64 = 100;
/// All that a process of the first release sent to its leader. Its introduction names no feature.
const FIRST_RELEASE: &[u8] = include_bytes!("../../../tests/fixtures/protocol-1-connection.bin");
const TOO_OLD: &str = "it is too old to join; stop or upgrade it";

/// A lookup in flight. It fails when it is dropped.
struct Lookup {
    name: String,
    reply: mpsc::Sender<Vec<SocketAddr>>,
}

#[derive(Default)]
struct Network {
    /// One for each member.
    clocks: RefCell<Vec<ManualClock>>,
    lookups: Arc<Mutex<Vec<Lookup>>>,
}

impl Network {
    async fn join(&self, addresses: &[&str]) -> Arc<Service> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let id = NodeId { started_ms: self.clocks.borrow().len() as u64, random: 0 };
        let hub = Arc::new(Hub::new(id, "default", true, 10, Arc::default()));
        self.clocks.borrow_mut().push(hub.use_manual_clock());
        let settings = Settings {
            cluster: "default".into(),
            addresses: addresses.iter().map(ToString::to_string).collect(),
            tls: None,
            insecure: false,
            announce: None,
            address: listener.local_addr().unwrap(),
            is_port_configured: false,
            taken: None,
            parent: None,
        };
        let lookups = Arc::downgrade(&self.lookups);
        let resolver = move |name: &str| {
            let (reply, replied) = mpsc::channel();
            lookups.upgrade().ok_or(io::ErrorKind::Other)?.lock().unwrap().push(Lookup { name: name.into(), reply });
            replied.recv().map_err(io::Error::other)
        };
        Service::start(hub, settings, listener, Arc::new(resolver), Handle::current())
    }

    fn join_on_taken_port(&self, address: SocketAddr) -> Joined {
        let config = ClusterConfig::new(Vec::<String>::new()).listen(address.to_string());
        let joined =
            Joined::start(&config, &LastGood::default(), Some(Handle::current()), Arc::default(), None).unwrap();
        self.clocks.borrow_mut().push(joined.service.hub.use_manual_clock());
        joined
    }

    /// Starts a leader that has granted the whole limit.
    async fn exhausted_leader(&self) -> Arc<Service> {
        let leader = self.join(&[]).await;
        assert!(is_allowed(take_limit(&leader)).await);
        leader
    }

    async fn pass(&self, ms: u64) {
        for _ in 0..ms / STEP_MS {
            for _ in 0..10 {
                yield_now().await;
            }
            for clock in self.clocks.borrow().iter() {
                clock.advance(STEP_MS).unwrap();
            }
            advance(Duration::from_millis(STEP_MS)).await;
        }
    }

    fn in_flight(&self, name: &str) -> usize {
        self.lookups.lock().unwrap().iter().filter(|lookup| lookup.name == name).count()
    }

    /// Waits for a lookup of a name, and answers it.
    async fn answer(&self, name: &str, addresses: &[SocketAddr]) {
        until(|| self.in_flight(name) > 0).await;
        let lookup = self.lookups.lock().unwrap().extract_if(.., |lookup| lookup.name == name).next().unwrap();
        lookup.reply.send(addresses.to_vec()).unwrap();
    }
}

/// Runs the members while the time stands still.
async fn until(mut is_reached: impl FnMut() -> bool) {
    let began = Instant::now();
    while !is_reached() {
        assert!(began.elapsed() < GIVE_UP, "the state was not reached");
        yield_now().await;
    }
}

fn take_limit(member: &Service) -> oneshot::Receiver<Reply> {
    let limit = Limit::new("api", &Policy::parse_stack("sliding 10/day").unwrap());
    let operation = Operation::Take { key: StoredKey::new("ada".as_key()), cost: 10 };
    member.hub.call(ClusterCall { limit, now_ms: None, operation }, u64::MAX).1
}

async fn is_allowed(reply: oneshot::Receiver<Reply>) -> bool {
    until(|| !reply.is_empty()).await;
    let Ok(Reply::Decision(decision)) = reply.await else { panic!("no decision") };
    decision.is_allowed()
}

async fn leave_at_once(member: &Arc<Service>) -> bool {
    let leaving = tokio::spawn(member.clone().leave(Duration::from_secs(5)));
    until(|| leaving.is_finished()).await;
    leaving.await.unwrap()
}

async fn until_follows(member: &Service, leader: &Service) {
    until(|| member.hub.view().leader == Some(leader.hub.id)).await;
}

#[tokio::test(start_paused = true)]
async fn a_lookup_that_outlasts_the_wait_still_forms_the_cluster() {
    let network = Network::default();
    let old = network.exhausted_leader().await;
    let new = network.join(&[NAME]).await;
    network.pass(4_900).await;
    assert_eq!(new.hub.view().leader, None);
    network.pass(100).await;
    until(|| new.status().is_leader).await;
    network.pass(5_000).await;
    network.answer(NAME, &[old.settings.address]).await;
    until_follows(&new, &old).await;
    assert!(!is_allowed(take_limit(&new)).await);
}

#[tokio::test(start_paused = true)]
async fn joining_with_dns_of_two_seconds_grants_nothing_extra() {
    let network = Network::default();
    let old = network.exhausted_leader().await;
    let new = network.join(&[NAME, OTHER_NAME]).await;
    let early = take_limit(&new);
    network.answer(OTHER_NAME, &[new.settings.address]).await;
    network.pass(2_000).await;
    network.answer(NAME, &[old.settings.address]).await;
    assert!(!is_allowed(early).await);
}

#[tokio::test(start_paused = true)]
async fn a_hung_name_delays_neither_dialling_nor_a_rolling_restart() {
    let network = Network::default();
    let old = network.exhausted_leader().await;
    let new = network.join(&[NAME, OTHER_NAME]).await;
    network.answer(OTHER_NAME, &[old.settings.address]).await;
    until_follows(&new, &old).await;
    assert!(leave_at_once(&old).await);
    assert!(!is_allowed(take_limit(&new)).await);
}

#[tokio::test(start_paused = true)]
async fn a_name_has_one_lookup_in_flight_while_others_are_retried() {
    let network = Network::default();
    let member = network.join(&[NAME, NAME, OTHER_NAME]).await;
    for _ in 0..2 {
        network.answer(OTHER_NAME, &[member.settings.address]).await;
        until(|| member.status().missing == [NAME]).await;
        network.pass(61_000).await;
        network.answer(OTHER_NAME, &[]).await;
        until(|| member.status().missing == [NAME, OTHER_NAME]).await;
        network.pass(6_000).await;
    }
    until(|| network.in_flight(NAME) > 0).await;
    assert_eq!(network.in_flight(NAME), 1);
}

#[tokio::test(start_paused = true)]
async fn a_name_keeps_its_addresses_until_the_next_lookup_ends() {
    let network = Network::default();
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = silent.local_addr().unwrap();
    let member = network.join(&[NAME]).await;
    network.answer(NAME, &[address]).await;
    until(|| member.status().missing == [address.to_string()]).await;
    network.pass(70_000).await;
    until(|| network.in_flight(NAME) == 1).await;
    assert_eq!(member.status().missing, [address.to_string()]);
    network.answer(NAME, &[]).await;
    until(|| member.status().missing == [NAME]).await;
}

#[tokio::test(start_paused = true)]
async fn a_newcomer_does_not_lead_alone_while_the_shared_port_changes_hands() {
    let network = Network::default();
    let stays = network.exhausted_leader().await;
    let port = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    port.set_nonblocking(true).unwrap();
    let joined = network.join_on_taken_port(port.local_addr().unwrap());
    let newcomer = &joined.service;
    let early = take_limit(newcomer);

    // The holder exits before it has named the others, so the newcomer schedules another dial.
    until(|| port.accept().is_ok()).await;
    until(|| newcomer.hub.due().next.is_some()).await;
    let port = TcpListener::from_std(port).unwrap();
    stays.spawn(stays.clone().listen((NotInherited::new(&port), port)));
    network.pass(200).await;
    assert!(!is_allowed(early).await);
}

#[tokio::test(start_paused = true)]
async fn a_leader_hands_over_at_once_to_a_newcomer_that_shares_its_port() {
    let network = Network::default();
    let leader = network.exhausted_leader().await;
    let joined = network.join_on_taken_port(leader.settings.address);
    assert!(!is_allowed(take_limit(&joined.service)).await);
    assert!(leave_at_once(&leader).await);
    assert!(!is_allowed(take_limit(&joined.service)).await);
}

/// Speaks as the first release until the member closes the connection. Returns what the member has sent.
async fn play_first_release(mut socket: TcpStream) -> Vec<u8> {
    socket.write_all(FIRST_RELEASE).unwrap();
    socket.set_nonblocking(true).unwrap();
    let mut heard = Vec::new();
    until(|| !socket.read_to_end(&mut heard).is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)).await;
    heard
}

#[tokio::test(start_paused = true)]
async fn a_process_that_is_too_old_gets_no_reply_and_is_logged_once_a_minute() {
    let (network, warnings) = (Network::default(), Warnings::capture());
    let member = network.exhausted_leader().await;
    let line = format!("ratelimit cluster default: refused a connection from 127.0.0.1: {TOO_OLD}");
    for minute in 1..=2 {
        for _ in 0..30 {
            assert_eq!(play_first_release(TcpStream::connect(member.settings.address).unwrap()).await, b"");
            assert_eq!(warnings.count(&line), minute);
            network.pass(2_000).await;
        }
    }
    assert_eq!(warnings.count(""), 2, "nothing else is logged");
    let status = member.status();
    assert!(status.is_leader && status.connected.is_empty() && status.missing.is_empty(), "{status:?}");
}

#[tokio::test(start_paused = true)]
async fn a_listed_process_that_is_too_old_stays_missing_and_is_logged_once_a_minute() {
    let (network, warnings) = (Network::default(), Warnings::capture());
    let port = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    port.set_nonblocking(true).unwrap();
    let address = port.local_addr().unwrap().to_string();
    let member = network.join(&[&address]).await;
    let line = format!("ratelimit cluster default: no connection with {address}: {TOO_OLD}");
    for minute in 1..=2 {
        // A listed address is dialled again within 200 ms.
        for _ in 0..300 {
            let mut dialled = None;
            until(|| {
                dialled = port.accept().ok();
                dialled.is_some()
            })
            .await;
            play_first_release(dialled.unwrap().0).await;
            assert_eq!(warnings.count(&line), minute);
            network.pass(200).await;
        }
    }
    let status = member.status();
    assert!(status.is_leader && status.connected.is_empty() && status.missing == [address], "{status:?}");
}

#[test]
fn a_hung_lookup_delays_neither_leave_nor_the_shutdown_of_the_runtime() {
    let network = Network::default();
    let runtime = Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
    runtime.block_on(async {
        let member = network.join(&[NAME]).await;
        until(|| network.in_flight(NAME) == 1).await;
        assert!(leave_at_once(&member).await);
    });
    let shutdown = std::thread::spawn(move || drop(runtime));
    Builder::new_current_thread().build().unwrap().block_on(until(|| shutdown.is_finished()));
}
