//! What an operator sees of a cluster.

/// The cluster as one process sees it, from [`Cluster::status`](crate::Cluster::status).
///
/// Members are named by address, such as `10.0.0.7:7946`. After the process has called `leave`, all fields are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClusterStatus {
    /// The member that makes the decisions, which can be this process. `None` during discovery and a leader change.
    pub leader: Option<String>,
    /// Whether this process is the leader.
    pub is_leader: bool,
    /// The other members that this process reaches, directly or through a relay, in sorted order.
    pub connected: Vec<String>,
    /// The listed addresses that this process does not reach, and for 10 minutes any other member that was lost without
    /// leaving, in sorted order. A missing member that is running grants its own permits.
    pub missing: Vec<String>,
}
