"""Connected processes that share limits without a server."""

import os
from collections.abc import Iterable

from . import _ratelimit
from ._ratelimit import DEFAULT_MAX_IDENTITIES
from ._sleep import finish, finish_in_loop


class Cluster(_ratelimit.Cluster):
    """A cluster of processes that share exact limits without a server. One of them decides, the others ask it.

    A process joins once, and gives the cluster to all its limiters as their `store`. The child of a fork joins by
    itself at its first call. A process leaves when it exits.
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
        """Joins. It returns at once: the others are searched in the background, and it is no error if none runs.

        - `addresses`: where other processes may listen, such as `["app-0.internal:7946", "app-1.internal:7946"]`. The
          list may contain this process.
        - `listen`: the IP address and port of this process; by default `"127.0.0.1:7946"`. If another process has the
          port, a free one is used.
        - `secret`: at least 32 random bytes that all processes know. Connections are encrypted. It is needed for other
          machines, except with `insecure`.
        - `cert`, `key`, `ca`: instead of a secret, the certificate of this process, its private key and the authority
          of the cluster, as PEM text.
        - `secret_file`, `cert_file`, `key_file`, `ca_file`: read that option from a file.
        - `name`: processes with different names do not connect.
        - `announce`: the address at which others reach this process, if it is another one than `listen`.
        - `max_identities`: how many keys of each limiter are stored. Use the same number in all processes.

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

    def leave(self, *, timeout: float = 5) -> bool:
        """Gives the counts of this process to the others, and closes its connections. A normal exit does it too.

        Returns true if another process confirmed the counts within `timeout` seconds, or no other one stays. Otherwise
        the others can grant its permits again.
        """
        return finish(self._leave(timeout))

    async def aleave(self, *, timeout: float = 5) -> bool:
        """Does the same as `leave`, while the event loop goes on."""
        return await finish_in_loop(self._leave(timeout))
