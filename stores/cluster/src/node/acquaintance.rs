//! Whether a lost process is reported: by `degraded`, in the status and in the log.
//!
//! A process that joins while another leaves can learn of it, but miss the Hello that announces its exit. So the loss
//! of a process that has sent nothing beyond the handshake is reported only if it may still be running. A firewall
//! that starts to reject connections at that moment looks like an exit.
//!
//! Reported or not, a lost process is still waited for, and its shares are kept.

/// The time to find a port closed. The first dial may still reach the closing process, and is then repeated.
const DIAL_MS: u64 = 1_000;
/// The time in which the failure detector drops an exited process, even if it first probes 15 others.
const STALE_GOSSIP_MS: u64 = 10_000;

/// What this process has seen of another one. A later variant overrides the earlier ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Evidence {
    /// The failure detector names it, but no neighbour is connected with it. So it has no address to dial.
    #[default]
    Gossip,
    /// Its address is known, from a neighbour or a handshake.
    Address,
    /// Its port has refused a connection, or another process holds it.
    ClosedPort,
    /// It has sent a frame after the handshake, directly or through a relay.
    Contact,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Acquaintance {
    /// When the process was first reported as up.
    pub(super) found_at_ms: Option<u64>,
    pub(super) evidence: Evidence,
}

impl Acquaintance {
    /// Returns from when a loss is reported, or `None` if the process seems to have left while this one joined.
    pub(super) fn reported_from_ms(self, lost_at_ms: u64) -> Option<u64> {
        let found_at_ms = self.found_at_ms?;
        match self.evidence {
            Evidence::Contact => Some(lost_at_ms),
            Evidence::ClosedPort => None,
            Evidence::Address => Some(lost_at_ms.max(found_at_ms + DIAL_MS)),
            Evidence::Gossip if lost_at_ms - found_at_ms < STALE_GOSSIP_MS => None,
            Evidence::Gossip => Some(lost_at_ms),
        }
    }
}
