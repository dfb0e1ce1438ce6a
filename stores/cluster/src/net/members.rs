//! Membership and failure detection, using the SWIM implementation of the `foca` crate.

use crate::net::frame::Member;
use crate::node::NodeId;
use foca::{Codec, Foca, Header, Identity, Message, NoCustomBroadcast, Notification, PostcardCodec, Runtime, Timer};
use rand::SeedableRng;
use rand::rngs::SmallRng;
use std::collections::BTreeMap;
use std::num::{NonZeroU8, NonZeroUsize};
use std::time::Duration;

/// Messages of foca are small: 16 processes need less than 1 KiB.
const MAX_PACKET: NonZeroUsize = NonZeroUsize::new(8 << 10).unwrap();
const EVERY: NonZeroUsize = NonZeroUsize::new(3).unwrap();
const REPEATS: NonZeroU8 = NonZeroU8::new(10).unwrap();

/// An unresponsive process is reported as down after 0.9 to 1.2 s.
const CONFIG: foca::Config = foca::Config {
    probe_period: Duration::from_millis(300),
    probe_rtt: Duration::from_millis(100),
    num_indirect_probes: EVERY,
    max_transmissions: REPEATS,
    suspect_to_down_after: Duration::from_millis(500),
    remove_down_after: Some(Duration::from_secs(600)),
    max_packet_size: MAX_PACKET,
    notify_down_members: true,
    periodic_announce: None,
    periodic_announce_to_down_members: None,
    periodic_gossip: None,
};

impl Identity for Member {
    type Addr = NodeId;

    fn renew(&self) -> Option<Member> {
        Some(Member { renewed: self.renewed + 1, ..*self })
    }

    fn addr(&self) -> NodeId {
        self.id
    }

    fn win_addr_conflict(&self, other: &Member) -> bool {
        self.renewed > other.renewed
    }
}

/// An action that foca requests.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// `expects_reply` marks a ping, to which the peer responds immediately.
    Send {
        to: NodeId,
        bytes: Vec<u8>,
        expects_reply: bool,
    },
    Up(NodeId),
    Down(NodeId),
    /// Others reported this process as down. It has a new number and has to make itself known again.
    Renewed,
}

pub(crate) struct Members {
    foca: Foca<Member, PostcardCodec, SmallRng, NoCustomBroadcast>,
    io: Io,
}

/// Collects foca's events and timers.
#[derive(Default)]
struct Io {
    now_ms: u64,
    events: Vec<Event>,
    /// By the time at which they are due. Each call asks for the first, and each exited member has one for ten minutes.
    timers: BTreeMap<u64, Vec<Timer<Member>>>,
}

impl Runtime<Member> for &mut Io {
    fn notify(&mut self, notification: Notification<'_, Member>) {
        match notification {
            Notification::MemberUp(member) => self.events.push(Event::Up(member.id)),
            Notification::MemberDown(member) => self.events.push(Event::Down(member.id)),
            Notification::Rejoin(_) => self.events.push(Event::Renewed),
            _ => {}
        }
    }

    fn send_to(&mut self, to: Member, data: &[u8]) {
        let header: Result<Header<Member>, _> = PostcardCodec.decode_header(data);
        let expects_reply = header.is_ok_and(|header| matches!(header.message, Message::Ping(_)));
        self.events.push(Event::Send { to: to.id, bytes: data.to_vec(), expects_reply });
    }

    fn submit_after(&mut self, event: Timer<Member>, after: Duration) {
        let due_ms = self.now_ms + u64::try_from(after.as_millis()).unwrap_or(u64::MAX);
        self.timers.entry(due_ms).or_default().push(event);
    }
}

impl Members {
    pub(crate) fn new(id: NodeId) -> Members {
        let random = SmallRng::seed_from_u64(id.random);
        Members { foca: Foca::new(Member { id, renewed: 0 }, CONFIG, random, PostcardCodec), io: Io::default() }
    }

    pub(crate) fn me(&self) -> Member {
        *self.foca.identity()
    }

    /// Adds a discovered process. If `ask` is set, also queries it for the members that it knows.
    pub(crate) fn found(&mut self, member: Member, ask: bool, now_ms: u64) -> Vec<Event> {
        self.run(now_ms, |foca, io| {
            foca.apply_many([foca::Member::alive(member)].into_iter(), true, &mut *io)?;
            if ask { foca.announce(member, io) } else { Ok(()) }
        })
    }

    /// The port of a process refuses connections, and nobody else is connected to it.
    pub(crate) fn lost(&mut self, id: NodeId, now_ms: u64) -> Vec<Event> {
        let member = self.foca.iter_members().map(|member| *member.id()).find(|member| member.id == id);
        self.run(now_ms, |foca, io| foca.apply_many(member.map(foca::Member::down).into_iter(), true, io))
    }

    pub(crate) fn received(&mut self, bytes: &[u8], now_ms: u64) -> Vec<Event> {
        self.run(now_ms, |foca, io| foca.handle_data(bytes, io))
    }

    /// Tells the others that this process leaves.
    pub(crate) fn leave(&mut self, now_ms: u64) -> Vec<Event> {
        self.run(now_ms, |foca, io| foca.leave_cluster(io))
    }

    /// Postpones all timers, because this process was paused.
    pub(crate) fn delay(&mut self, pause_ms: u64) {
        let timers = std::mem::take(&mut self.io.timers);
        self.io.timers = timers.into_iter().map(|(due_ms, timers)| (due_ms + pause_ms, timers)).collect();
    }

    /// Returns when `tick` is due.
    pub(crate) fn wake_at_ms(&self) -> u64 {
        self.io.timers.first_key_value().map_or(u64::MAX, |(due_ms, _)| *due_ms)
    }

    /// Runs the timers that are due.
    pub(crate) fn tick(&mut self, now_ms: u64) -> Vec<Event> {
        let later = self.io.timers.split_off(&(now_ms + 1));
        let due = std::mem::replace(&mut self.io.timers, later);
        let mut events = Vec::new();
        for mut timers in due.into_values() {
            // Timers that are due together have an order of their own.
            timers.sort();
            for timer in timers {
                events.extend(self.run(now_ms, |foca, io| foca.handle_timer(timer, io)));
            }
        }
        events
    }

    fn run(
        &mut self,
        now_ms: u64,
        f: impl FnOnce(&mut Foca<Member, PostcardCodec, SmallRng, NoCustomBroadcast>, &mut Io) -> Result<(), foca::Error>,
    ) -> Vec<Event> {
        self.io.now_ms = now_ms;
        if let Err(error) = f(&mut self.foca, &mut self.io) {
            log::debug!("ratelimit cluster: foca: {error}");
        }
        std::mem::take(&mut self.io.events)
    }
}
