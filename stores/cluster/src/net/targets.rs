//! The addresses where processes of the cluster may listen, and when to dial each.

use crate::node::NodeId;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// An address is dialled again after an eighth of the time since it was lost, within these bounds.
const MIN_WAIT_MS: u64 = 100;
const MAX_WAIT_MS: u64 = 60_000;
/// The upper bound for a configured address. A process that starts there may know no peer, so it has to be reached
/// during its initial discovery.
const LISTED_WAIT_MS: u64 = 200;
/// A learned address is forgotten after this time without a connection.
const FORGET_MS: u64 = 3_600_000;

#[derive(Debug, Default)]
pub(crate) struct Targets(BTreeMap<SocketAddr, Target>);

#[derive(Debug, Default)]
struct Target {
    /// The process that answered there last, or that is said to listen there.
    id: Option<NodeId>,
    is_configured: bool,
    is_dialled: bool,
    lost_ms: u64,
    due_ms: u64,
}

impl Targets {
    /// Replaces the configured addresses.
    pub(crate) fn configure(&mut self, addresses: &[SocketAddr], now_ms: u64) {
        for target in self.0.values_mut() {
            target.is_configured = false;
        }
        for address in addresses {
            self.add(*address, now_ms).is_configured = true;
        }
    }

    /// Records the address that a peer reported for the process `id`.
    pub(crate) fn learn(&mut self, id: NodeId, address: SocketAddr, now_ms: u64) {
        let target = self.add(address, now_ms);
        if target.id != Some(id) {
            (target.id, target.lost_ms, target.due_ms) = (Some(id), now_ms, now_ms);
        }
    }

    /// Dialling ended. `id` is the process that answered, if one did.
    pub(crate) fn dialled(&mut self, address: SocketAddr, id: Option<NodeId>, now_ms: u64) {
        if let Some(target) = self.0.get_mut(&address) {
            target.is_dialled = false;
            let longest = if target.is_configured { LISTED_WAIT_MS } else { MAX_WAIT_MS };
            target.due_ms = now_ms + ((now_ms - target.lost_ms) / 8).clamp(MIN_WAIT_MS, longest);
            target.id = id.or(target.id);
        }
    }

    /// The connection with a process ended: it is dialled at once.
    pub(crate) fn lost(&mut self, id: NodeId, now_ms: u64) {
        for target in self.0.values_mut().filter(|target| target.id == Some(id)) {
            (target.lost_ms, target.due_ms) = (now_ms, now_ms);
        }
    }

    /// Forgets a process that left gracefully. Its address stays only if it is configured.
    pub(crate) fn forget(&mut self, id: NodeId) {
        self.0.retain(|_, target| target.is_configured || target.id != Some(id));
    }

    /// Makes every address due now, including those with a dial in flight.
    pub(crate) fn start_again(&mut self, now_ms: u64) {
        for target in self.0.values_mut() {
            (target.is_dialled, target.lost_ms, target.due_ms) = (false, now_ms, now_ms);
        }
    }

    /// Returns the process that listens at an address.
    pub(crate) fn at(&self, address: SocketAddr) -> Option<NodeId> {
        self.0.get(&address)?.id
    }

    /// Returns each address at which a process is known to listen or to have listened.
    pub(crate) fn processes(&self) -> impl Iterator<Item = (SocketAddr, NodeId)> {
        self.0.iter().filter_map(|(address, target)| Some((*address, target.id?)))
    }

    /// Returns whether an address of a process is known.
    pub(crate) fn has(&self, id: NodeId) -> bool {
        self.0.values().any(|target| target.id == Some(id))
    }

    /// Takes the addresses that have to be dialled now, and returns when the next one is due. A connected process is not
    /// dialled.
    pub(crate) fn due(&mut self, now_ms: u64, is_connected: impl Fn(NodeId) -> bool) -> (Vec<SocketAddr>, Option<u64>) {
        self.0.retain(|_, target| {
            let is_needed = target.is_configured || target.is_dialled || target.id.is_some_and(&is_connected);
            is_needed || now_ms - target.lost_ms < FORGET_MS
        });
        let (mut due, mut next) = (Vec::new(), None);
        for (address, target) in &mut self.0 {
            if target.is_dialled || target.id.is_some_and(&is_connected) {
                continue;
            }
            if target.due_ms <= now_ms {
                target.is_dialled = true;
                due.push(*address);
            } else {
                next = Some(next.map_or(target.due_ms, |next: u64| next.min(target.due_ms)));
            }
        }
        (due, next)
    }

    fn add(&mut self, address: SocketAddr, now_ms: u64) -> &mut Target {
        self.0.entry(address).or_insert_with(|| Target { lost_ms: now_ms, due_ms: now_ms, ..Target::default() })
    }
}

#[cfg(test)]
mod tests {
    use super::Targets;
    use crate::node::NodeId;
    use std::net::SocketAddr;

    const ID: NodeId = NodeId { started_ms: 1, random: 1 };

    fn address(port: u16) -> SocketAddr {
        ([127, 0, 0, 1], port).into()
    }

    #[test]
    fn a_silent_address_is_dialled_less_and_less_often() {
        let mut targets = Targets::default();
        targets.learn(ID, address(1), 0);
        let (mut now, mut waits) = (0, Vec::new());
        while now < 1_000_000 {
            assert_eq!(targets.due(now, |_| false), (vec![address(1)], None));
            assert_eq!(targets.due(now, |_| false), (vec![], None), "it is dialled now");
            targets.dialled(address(1), None, now);
            let next = targets.due(now, |_| false).1.unwrap();
            waits.push(next - now);
            now = next;
        }
        assert_eq!((waits[0], *waits.last().unwrap()), (100, 60_000));
        assert!(waits.is_sorted());
    }

    #[test]
    fn only_a_listed_address_is_dialled_after_its_process_has_left_and_that_often() {
        let mut targets = Targets::default();
        targets.configure(&[address(1)], 0);
        targets.learn(ID, address(1), 0);
        targets.learn(ID, address(2), 0);
        targets.forget(ID);
        assert_eq!(targets.due(1_000_000, |_| false).0, [address(1)]);
        targets.dialled(address(1), None, 1_000_000);
        assert_eq!(targets.due(1_000_000, |_| false), (vec![], Some(1_000_200)));
    }

    #[test]
    fn a_lost_process_is_dialled_at_once_and_a_connected_one_never() {
        let mut targets = Targets::default();
        targets.learn(ID, address(1), 0);
        assert_eq!(targets.due(0, |_| true), (vec![], None));
        targets.lost(ID, 50_000);
        assert_eq!(targets.due(50_000, |_| false).0, [address(1)]);
    }

    #[test]
    fn an_address_that_others_told_is_forgotten() {
        let mut targets = Targets::default();
        targets.configure(&[address(1)], 0);
        targets.learn(ID, address(2), 0);
        assert_eq!(targets.due(3_600_000, |_| false).0, [address(1)]);
    }
}
