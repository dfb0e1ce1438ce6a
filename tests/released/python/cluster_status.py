"""The status of a cluster, with its types."""

from ratelimit import Cluster, ClusterStatus

cluster = Cluster.join([], listen="127.0.0.1:0")
assert cluster.leave()
status: ClusterStatus = cluster.status()
fields: tuple[str | None, bool, list[str], list[str]]
fields = (status.leader, status.is_leader, status.connected, status.missing)
assert fields == status == (None, False, [], [])

has_left: bool = Cluster.leave_all() and Cluster.leave_all(0.5) and Cluster.leave_all(timeout=5)
assert has_left
