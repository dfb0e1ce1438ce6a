"""The cluster store: processes that share limits without a server."""

import os
from collections.abc import Iterable
from typing import NamedTuple

from . import _ratelimit
from ._ratelimit import DEFAULT_MAX_IDENTITIES
from ._waiting.sleep import finish, finish_in_loop


class ClusterStatus(NamedTuple):
    """The cluster as one process sees it, from `Cluster.status`. Members are named by address."""

    leader: str | None
    """The member that makes the decisions, which can be this process. None during discovery and a leader change."""
    is_leader: bool
    """Whether this process is the leader."""
    connected: list[str]
    """The other members that this process reaches, directly or through a relay."""
    missing: list[str]
    """The listed addresses that it does not reach, and for 10 minutes any other member lost without leaving."""


class Cluster(_ratelimit.Cluster):
    """A store for `shared` in which processes share exact limits without a server.

    One process is the leader, and the others query it. Call `Cluster.join` once per process and pass the result to each
    limiter as `store`. A forked child joins automatically on its first call, and a normal exit leaves the cluster.
    If your server skips `atexit`, call `leave_all`. The constructor is the low-level form of `join`.

    Args:
        addresses: The `host:port` addresses where peers may listen.
        texts: The string options of `join`, by name.
        insecure: Whether to allow peers on other machines without a secret or certificate.
        max_identities: The maximum number of keys per limiter.
    """

    @classmethod
    def join(
        cls,
        addresses: Iterable[str],
        *,
        listen: str | None = None,
        secret: str | bytes | None = None,
        secret_file: str | os.PathLike[str] | None = None,
        cert: str | bytes | None = None,
        cert_file: str | os.PathLike[str] | None = None,
        key: str | bytes | None = None,
        key_file: str | os.PathLike[str] | None = None,
        ca: str | bytes | None = None,
        ca_file: str | os.PathLike[str] | None = None,
        name: str | None = None,
        announce: str | None = None,
        insecure: bool = False,
        max_identities: int = DEFAULT_MAX_IDENTITIES,
    ) -> "Cluster":
        """Joins a cluster and returns immediately.

        Peers are discovered in the background, and it is not an error if none is running.

        Args:
            addresses: The addresses where peers may listen, such as `["app-0.internal:7946", "app-1.internal:7946"]`.
                The list may include this process.
            listen: The IP address and port to listen on. If the port is taken, a free one is used. It is required
                if a peer is neither a loopback address nor `localhost`. Otherwise it defaults to `"127.0.0.1:7946"`.
                With a firewall between machines, assign each worker its own port.
            secret: At least 32 random bytes, the same in every process, which authenticate and encrypt connections.
                Peers on other machines require a secret, a certificate or `insecure`. To rotate it, restart all
                processes. Until the last has restarted, there are two clusters that each allow the full limit.
            secret_file: The path of a file that contains `secret`. It is read once.
            cert: This process's certificate in PEM format. Use it with `key` and `ca` instead of a secret.
            cert_file: The path of a file that contains `cert`. It is reread for each new connection, and a renewed
                certificate is used once it matches the key and is valid under the CA.
            key: The private key of `cert` in PEM format.
            key_file: The path of a file that contains `key`. It is reread for each new connection. Replace it and
                `cert_file` together, as by switching a symbolic link, because `join` fails while they do not match.
            ca: The cluster's certificate authority in PEM format.
            ca_file: The path of a file that contains `ca`. It is reread for each new connection.
            name: The cluster's name. Processes with different names do not connect. Defaults to `"default"`.
            announce: The address at which peers reach this process, if it differs from `listen`.
            insecure: Whether to allow peers on other machines without a secret or certificate. Defaults to False.
            max_identities: The maximum number of keys per limiter, the same in every process. Defaults to 100,000.

        Raises:
            ValueError: An option is invalid, such as a secret that is too short.

        Examples:
            >>> cluster = Cluster.join([], listen="127.0.0.1:0")
            >>> limiter = shared("2/day", name="login", store=cluster)
            >>> limiter.check("ada").remaining, cluster.leave()
            (1, True)
        """
        strings = {"listen": listen, "name": name, "announce": announce}
        credentials = {"secret": secret, "cert": cert, "key": key, "ca": ca}
        files = {"secret_file": secret_file, "cert_file": cert_file, "key_file": key_file, "ca_file": ca_file}
        paths = {option: os.fspath(path) if isinstance(path, os.PathLike) else path for option, path in files.items()}
        return cls(addresses, {**strings, **credentials, **paths}, insecure, max_identities)

    def status(self) -> ClusterStatus:
        """Returns the leader and the connected and missing members, as this process sees them now. It does no I/O.

        A missing member that is running grants its own permits. After `leave`, all fields are empty.

        Examples:
            >>> cluster = Cluster.join([], listen="127.0.0.1:0")
            >>> cluster.status().missing, cluster.leave()
            ([], True)
        """
        return ClusterStatus(*self._status())

    def leave(self, *, timeout: float = 5) -> bool:
        """Hands this process's counters over to its peers and closes its connections.

        A normal process exit also leaves the cluster.

        Args:
            timeout: How long to wait for confirmation, in seconds. Defaults to 5.

        Returns:
            True if another process confirmed the handover or none remains. Otherwise permits may be granted again.
        """
        return finish(self._leave(timeout))

    async def aleave(self, *, timeout: float = 5) -> bool:
        """Hands this process's counters over to its peers and closes its connections, without blocking the event loop.

        A normal process exit also leaves the cluster.

        Args:
            timeout: How long to wait for confirmation, in seconds. Defaults to 5.

        Returns:
            True if another process confirmed the handover or none remains. Otherwise permits may be granted again.
        """
        return await finish_in_loop(self._leave(timeout))

    @classmethod
    def leave_all(cls, timeout: float = 5) -> bool:
        """Leaves every cluster of this process, also those opened by URL. Without a cluster it returns True at once.

        Use it at shutdown if your server skips `atexit`, as uvicorn does. It blocks, also for a handover that is
        already in progress. Leaving is final, and later calls to those clusters are store failures. So call it last,
        from the main thread, and use `memory://` in tests, where a framework's test client runs your shutdown code.

        Args:
            timeout: How long to wait for confirmation, in seconds. Defaults to 5.

        Returns:
            True if, in each cluster, another process confirmed the handover or none remains. Otherwise permits may be
            granted again.
        """
        return cls._leave_all(timeout)
