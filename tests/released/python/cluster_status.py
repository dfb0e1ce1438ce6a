"""The status of a cluster, with its types."""

from ratelimit import Cluster, ClusterStatus

cluster = Cluster.join([], listen="127.0.0.1:0")
assert cluster.leave()
status: ClusterStatus = cluster.status()
fields: tuple[str | None, bool, list[str], list[str]]
fields = (status.leader, status.is_leader, status.connected, status.missing)
assert fields == status == (None, False, [], [])
