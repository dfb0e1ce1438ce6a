# What the module in Rust holds. Its documentation stands here for editors, and is compared with the module's own.

from collections.abc import Iterable, Iterator, Sequence
from os import PathLike
from typing import Any, ClassVar, Generic, Literal, Protocol, TypeVar, final, overload, type_check_only

import numpy as np
from numpy.typing import NDArray
from typing_extensions import Self, disjoint_base

from ._limiter import Key, Kind

__all__ = [
    "DEFAULT_DEADLINE_MS",
    "DEFAULT_MAX_IDENTITIES",
    "DEFAULT_MAX_WAITERS",
    "NEVER",
    "_UNTRUSTED_FIELD",
    "Cluster",
    "Decision",
    "DecisionArrays",
    "Decisions",
    "Limiter",
    "ManualClock",
    "Policy",
    "_Call",
    "_Clients",
    "_Command",
    "_Handle",
    "_Notifier",
    "_Outbox",
    "_Statuses",
    "_Terms",
    "__version__",
    "_address_of",
    "_check_all",
    "_command",
    "_consume_all",
    "_denies_missing_key",
    "_detach",
    "_forked",
    "_header_key",
    "_http_respond",
    "_missing_header_warning",
    "_missing_key_refusal",
]

_T = TypeVar("_T")

DEFAULT_DEADLINE_MS: int
DEFAULT_MAX_IDENTITIES: int
DEFAULT_MAX_WAITERS: int
NEVER: int
_UNTRUSTED_FIELD: str
__version__: str

# What numpy's arrays have and lists have not; so numpy need not be there.
@type_check_only
class _Array(Protocol):
    @property
    def __array_interface__(self) -> dict[str, Any]: ...

@disjoint_base
class Limiter(_Handle):
    """The limiter in Rust. `ratelimit.Limiter` is the public class."""

    def __new__(
        cls,
        policies: str | Policy | Iterable[Policy],
        /,
        *,
        max_identities: int = 100000,
        max_waiters: int = 10000,
        clock: ManualClock | None = None,
        name: str | None = None,
        path: str | PathLike[str] | None = None,
        deadline_ms: int = 1000,
        on_store_error: Literal["allow", "deny", "local"] = "allow",
        lockout_ms: int | None = None,
    ) -> Self: ...
    def check(self, key: Key, cost: int = 1) -> Decision:
        """Decides now, and takes `cost` permits if the answer is yes.

        `key` is a str (counted as its UTF-8), an int (as its digits), bytes or a tuple of these. `cost` is an
        integer from 1 to 2**32 - 1. A wrong value raises ValueError, a wrong type TypeError, and no count changes then.
        A refusal is not an error: it is a decision that is false.

        >>> limiter = Limiter("1/hour")
        >>> bool(limiter.check("ada")), bool(limiter.check("ada")), bool(limiter.check(("ada", b"POST")))
        (True, False, True)
        """
    def check_at(self, key: Key, now_ms: int, cost: int = 1) -> Decision:
        """Does the same as `check` at your own time `now_ms`: an integer of milliseconds, 0 to 2**52 - 1.

        Time never goes back for a key, so an older time gives no new permits. Never pass a time that came from outside:
        a time far in the future blocks keys until then. `clear` ends that.

        >>> Limiter("2/minute").check_at("ada", 15_000, cost=2).reset_after
        45.0
        """
    def allow(self, key: Key, cost: int = 1) -> bool:
        """Does the same as `check`, but returns only whether it was allowed.

        >>> limiter = Limiter("1/hour")
        >>> limiter.allow("ada"), limiter.allow("ada")
        (True, False)
        """
    @overload
    def check_many(self, keys: _Array, cost: int = 1) -> DecisionArrays:
        """Checks keys in their order, with one reading of the clock. A key that is there twice is checked twice.

        Takes any iterable of keys, and returns their decisions in the same order. For a numpy array of dtype S or
        uint64 the decisions are arrays, and the keys are not copied. A wrong key or cost raises as in `check`, and then
        no count changes.

        >>> limiter = Limiter("2/hour")
        >>> [decision.remaining for decision in limiter.check_many(["ada", "bob", "ada"])]
        [1, 1, 0]
        """
    @overload
    def check_many(self, keys: Iterable[Key], cost: int = 1) -> Decisions: ...
    def peek(self, key: Key, cost: int = 1) -> Decision:
        """Returns the decision that `check` would return, and takes nothing.

        >>> limiter = Limiter("2/hour")
        >>> limiter.peek("ada").remaining, limiter.peek("ada").remaining, len(limiter)
        (1, 1, 0)
        """
    def peek_at(self, key: Key, now_ms: int, cost: int = 1) -> Decision:
        """Does the same as `peek` at your own time `now_ms`."""
    def remaining(self, key: Key) -> int:
        """Returns the largest cost that `check` would allow now; 0 also for a new key if the limiter is full.

        Other threads may take permits before you use the answer. To take permits, call `check`.

        >>> limiter = Limiter("5/hour")
        >>> bool(limiter.check("ada", 2)), limiter.remaining("ada")
        (True, 3)
        """
    def remaining_at(self, key: Key, now_ms: int) -> int:
        """Does the same as `remaining` at your own time `now_ms`."""
    def refund(self, key: Key, decision: Decision) -> int:
        """Gives back what an allowed decision took, unless time has given it back already.

        Returns the number of permits that were given back, 0 for a refusal. No key can get more than its limit by this,
        even if a decision is refunded twice.

        >>> limiter = Limiter("2/hour")
        >>> decision = limiter.check("ada")
        >>> limiter.refund("ada", decision), limiter.remaining("ada")
        (1, 2)
        """
    def refund_at(self, key: Key, decision: Decision, now_ms: int) -> int:
        """Does the same as `refund` at your own time `now_ms`."""
    def reset(self, key: Key) -> bool:
        """Forgets a key and what it has used. Returns whether the limiter held the key.

        >>> limiter = Limiter("1/hour")
        >>> limiter.allow("ada"), limiter.reset("ada"), limiter.allow("ada"), limiter.reset("bob")
        (True, True, True, False)
        """
    def sweep(self) -> int:
        """Removes all keys that have their whole limit again, and returns how many.

        Other calls do this too, a few keys at a time. Keys that such a sweep has still to remove are not counted here.

        >>> clock = ManualClock()
        >>> limiter = Limiter("1/second", clock=clock)
        >>> limiter.allow("ada"), limiter.sweep()
        (True, 0)
        >>> clock.advance(1_000)
        >>> limiter.sweep()
        1
        """
    def sweep_at(self, now_ms: int) -> int:
        """Does the same as `sweep` at your own time `now_ms`. Later calls use no earlier time."""
    def clear(self) -> None:
        """Forgets all keys and times. The counts of `stats` stay."""
    def save(self) -> bytes:
        """Returns the keys and what they have used as bytes, for `restore`.

        Each later version of the package reads them. They contain the keys themselves, up to 64 bytes of each, so keep
        them as safely as the keys.

        >>> limiter = Limiter("2/hour")
        >>> limiter.allow("ada")
        True
        >>> restarted = Limiter("2/hour")
        >>> restarted.restore(limiter.save()).keys, restarted.remaining("ada")
        (1, 1)
        """
    def _restore(self, data: bytes, now_ms: int | None = None) -> tuple[int, int]:
        """Restores saved bytes; returns how many keys there are now, and how many policies start again."""
    @property
    def max_identities(self) -> int:
        """How many keys the limiter may hold. When it is full, a new key gets the answer `"saturated"`."""
    def __len__(self) -> int: ...
    def __bool__(self) -> Literal[True]: ...

@disjoint_base
class _Handle:
    """A limiter in any store. Its methods return the answer if it is known at once, else a `_Call`."""

    def __new__(cls, policies: str | Policy | Iterable[Policy], options: dict[str, Any]) -> Self: ...
    def _check(self, key: Key, cost: int) -> Decision | _Call[Decision]: ...
    def _check_many(self, keys: Iterable[Key], cost: int) -> Decisions | _Call[Decisions]: ...
    def _consume(self, key: Key, cost: int, timeout: float | None) -> Decision | _Call[Decision]: ...
    def close(self) -> None:
        """Ends all calls that wait: they raise RuntimeError, and so does each later one. All other methods go on."""
    def _peek(self, key: Key, cost: int) -> Decision | _Call[Decision]: ...
    def _remaining(self, key: Key) -> int | _Call[int]: ...
    def _refund(self, key: Key, decision: Decision) -> int | _Call[int]: ...
    def _charge(self, key: Key, cost: int, *now_ms: int) -> Decision | _Call[Decision]: ...
    def _settle(self, key: Key, decision: Decision, cost: int, *now_ms: int) -> int | _Call[int]: ...
    def _block(self, key: Key, seconds: float | None, ms: int | None, *now_ms: int) -> Decision | _Call[Decision]: ...
    def _undo(self, key: Key, decision: Decision) -> int | _Call[int]: ...
    def _view(self, policies: str | Policy | Iterable[Policy]) -> Any: ...
    def _reset(self, key: Key) -> bool | _Call[bool]: ...
    def _clear(self) -> _Call[None] | None: ...
    def _ready(self, timeout: float | None) -> _Call[None] | None: ...
    def _counts(self) -> list[int]:
        """The number of decisions: allowed, denied, saturated, exceeds_limit, and of these busy and failed."""
    def _size(self) -> tuple[int, int] | None:
        """How many keys the store holds and may hold. None for a store behind a network."""
    def __getnewargs_ex__(self) -> tuple[tuple[tuple[Policy, ...]], dict[str, Any]]: ...
    @property
    def _name(self) -> str: ...
    @property
    def _lockout_ms(self) -> int | None: ...
    @property
    def _fails_open(self) -> bool:
        """Whether checks pass without being counted while the store has failed."""
    @property
    def _is_shared(self) -> bool:
        """Whether other processes can share the counts."""
    @property
    def policies(self) -> tuple[Policy, ...]:
        """The policies, in the order of a decision's `policy`."""

@disjoint_base
class Cluster:
    """The cluster in Rust. `ratelimit.Cluster` is the public class."""

    def __new__(
        cls,
        addresses: Iterable[str],
        texts: dict[str, str | bytes | None],
        insecure: bool,
        max_identities: int,
    ) -> Self: ...
    def _leave(self, timeout: float) -> bool | _Call[bool]:
        """Begins to leave."""
    @staticmethod
    def _leave_all(seconds: int) -> None:
        """Leaves every cluster of this process, and returns when that is done."""
    @property
    def address(self) -> str:
        """The address on which this process listens."""

@final
class _Call(Generic[_T]):
    """A call that has no answer yet. Its thread or task polls it, and sleeps until it is woken."""

    def poll(self) -> _T | float | tuple[float, str, int, int]:
        """Moves the call on. Returns its answer, or a float: the seconds to sleep at most. Or a tuple: the seconds that
        the store's function has, and its arguments.
        """
    def sleep(self, seconds: float) -> None:
        """Lets the thread that polls the call sleep until it is woken, at most for so long."""
    def notify(self, notifier: _Notifier, token: int) -> None:
        """Has the call wake a notifier with this number, instead of its thread."""
    def count(self, count: int) -> None:
        """Passes on the new count that the store's function returned."""
    def fail(self, reason: str) -> None:
        """Passes on why the store's function failed."""
    def cancel(self) -> None:
        """Ends the call. Without an answer it has taken nothing."""

@final
class _Outbox:
    """What the calls through one client of Redis have left for their threads to do."""

    def __new__(cls, max_concurrency: int) -> Self: ...
    def take(self) -> _Command | _Call[Any] | None:
        """Returns the next errand of this thread: a command to send, or a call to finish that has no caller."""

@final
class _Command:
    """A command of Redis that waits for its answer. Only the first `answer` or `fail` counts."""

    @property
    def args(self) -> list[str]: ...
    @property
    def seconds(self) -> float:
        """How long an answer is of use."""
    def reply(self, text: str) -> None: ...
    def fail(self, reason: str) -> None: ...

@final
class _Notifier:
    """A socket that can be read when calls were woken. One event loop watches it."""

    def __new__(cls) -> Self: ...
    def fileno(self) -> int: ...
    def take(self) -> list[int]:
        """Returns the numbers of the calls that were woken since the last time, in their order."""
    def is_inherited(self) -> bool:
        """Returns whether it belongs to the parent of this process."""

@final
class Policy:
    """One limit: how many permits a key may take, and when it gets new ones.

    Make it from text or with one of three functions. Its numbers are checked when a limiter is made from it, and
    when it is pickled. It cannot be changed; it can be compared and hashed. A limiter takes up to four:

    >>> from ratelimit import Limiter, Policy
    >>> burst, day = Policy.token_bucket(10, refill_per_second=1), Policy("1000/day")
    >>> Limiter([burst, day])
    Limiter('bucket 10 + 1/second; fixed 1000/day', max_identities=100000)
    """

    def __new__(cls, text: str, /) -> Self: ...
    @staticmethod
    def fixed_window(limit: int, *, per_seconds: int | None = None, window_ms: int | None = None) -> Policy:
        """Allows `limit` permits in each window.

        Windows start at full minutes, hours or days, so up to twice the limit can pass around the end of a window.
        The window is given in whole seconds or in milliseconds, up to 366 days.
        """
    @staticmethod
    def sliding_window(limit: int, *, per_seconds: int | None = None, window_ms: int | None = None) -> Policy:
        """Allows `limit` permits in any period as long as the window, exactly. It remembers each permit.

        The window is given in whole seconds or in milliseconds, up to 366 days. The smaller of `limit` and the window
        in milliseconds is at most 100,000.
        """
    @staticmethod
    def token_bucket(
        capacity: int,
        *,
        refill_per_second: int | None = None,
        refill: int | None = None,
        refill_period_ms: int | None = None,
    ) -> Policy:
        """Allows `capacity` permits at once. New ones come evenly: `refill_per_second`, or `refill` every
        `refill_period_ms`.
        """
    @property
    def algorithm(self) -> Literal["fixed_window", "token_bucket", "sliding_window"]:
        """The algorithm: `"fixed_window"`, `"token_bucket"` or `"sliding_window"`."""
    @property
    def limit(self) -> int:
        """The permits in a window, or the capacity of a bucket."""
    @property
    def window_ms(self) -> int:
        """Length in milliseconds of a window, or of a bucket's refill period."""
    @property
    def refill(self) -> int | None:
        """The permits that a bucket gets every window_ms; None for windows."""
    def __eq__(self, other: object, /) -> bool: ...
    def __hash__(self) -> int: ...
    def __getnewargs__(self) -> tuple[str]: ...

@final
class Decision:
    """The answer to a call: whether it was allowed, what is left, and when to try again. True if it was allowed.

    It cannot be changed; it can be compared, hashed and pickled. Waits count from the time of the call. A refusal
    takes no permits. Tests can make a decision themselves, with keywords.

    >>> import ratelimit
    >>> limiter = ratelimit.Limiter("1/minute")
    >>> decision = limiter.check_at("ada", 15_000)
    >>> bool(decision), decision.remaining
    (True, 0)
    >>> match limiter.check_at("ada", 15_001):
    ...     case ratelimit.Decision(kind="denied", retry_after=seconds):
    ...         print(f"come back in {seconds} s")
    come back in 44.999 s
    """

    __match_args__ = ("kind", "remaining", "retry_after", "reset_after")

    def __new__(
        cls,
        *,
        kind: Kind,
        policy: int,
        limit: int,
        remaining: int,
        cost: int,
        reset_after_ms: int,
        retry_after_ms: int | None,
        at_ms: int,
        degraded: bool = False,
        timed_out: bool = False,
        decided_by: Literal["store", "local", "nobody"] = "store",
        blocked: bool = False,
    ) -> Self: ...
    @property
    def kind(self) -> Kind:
        """The kind of answer: `"allowed"`, `"denied"`, `"saturated"` or `"exceeds_limit"`."""
    @property
    def allowed(self) -> bool:
        """Whether the permits were taken; for `peek`, whether they could be taken."""
    @property
    def policy(self) -> int:
        """The index of the policy that decided. For exceeds_limit it is the first policy that the cost exceeds, for
        saturated it is 0.
        """
    @property
    def limit(self) -> int:
        """The limit or capacity of that policy."""
    @property
    def remaining(self) -> int:
        """The permits that could still be taken now, under all policies.

        0 when saturated or exceeds_limit.
        """
    @property
    def cost(self) -> int:
        """The permits that the call asked for."""
    @property
    def reset_after(self) -> float:
        """The seconds until `remaining` grows: `reset_after_ms / 1000`."""
    @property
    def retry_after(self) -> float | None:
        """The seconds to wait until the same call can succeed: `retry_after_ms / 1000`, or None."""
    @property
    def reset_after_ms(self) -> int:
        """The milliseconds until `remaining` grows; 0 if nothing was used.

        For saturated it is the same as retry_after_ms, for exceeds_limit it is 0.
        """
    @property
    def retry_after_ms(self) -> int | None:
        """The milliseconds to wait until the same call can succeed, if nobody else takes permits.

        For allowed it is 0, for saturated the time until the next sweep. For exceeds_limit it is None: waiting does not
        help.
        """
    @property
    def at_ms(self) -> int:
        """The time of the decision in milliseconds. It is the latest of three times: this call, the key's last allowed
        call, and the last sweep. For saturated and exceeds_limit it is the time of this call.
        """
    @property
    def degraded(self) -> bool:
        """Whether the decision may not be exact: the store was busy or had failed, or a cluster has lost a process."""
    @property
    def timed_out(self) -> bool:
        """Whether a call that waits gave up, because its timeout was too short."""
    @property
    def blocked(self) -> bool:
        """Whether the key is blocked, by `block` or by `lockout_ms`."""
    @property
    def decided_by(self) -> Literal["store", "local", "nobody"]:
        """Who made the decision: `"store"`, `"local"` for a limiter in this process in its place, or `"nobody"`."""
    def __bool__(self) -> bool: ...
    def __eq__(self, other: object, /) -> bool: ...
    def __hash__(self) -> int: ...
    def __getnewargs_ex__(self) -> tuple[tuple[()], dict[str, Any]]: ...

@final
class Decisions:
    """The decisions that check_many returns, in the order of the keys.

    They can be indexed, sliced, iterated and compared like a list, but not changed. Pickled, they become a list.

    >>> decisions = Limiter("2/hour").check_many(["ada", "bob", "ada"])
    >>> len(decisions), decisions[-1].remaining, [bool(decision) for decision in decisions]
    (3, 0, [True, True, True])
    """

    def __len__(self) -> int: ...
    __hash__: ClassVar[None]  # type: ignore[assignment]
    @overload
    def __getitem__(self, index: int, /) -> Decision: ...
    @overload
    def __getitem__(self, index: slice, /) -> list[Decision]: ...
    def __iter__(self) -> Iterator[Decision]: ...
    def __eq__(self, other: object, /) -> bool: ...
    def __reduce__(self) -> tuple[type[list[Decision]], tuple[list[Decision]]]: ...

@final
class DecisionArrays:
    """The decisions that check_many returns for an array of keys: an array for each field, in the order of the keys."""

    @property
    def allowed(self) -> NDArray[np.bool_]:
        """Whether the permits were taken; of dtype bool."""
    @property
    def blocked(self) -> NDArray[np.bool_]:
        """Whether the key is blocked; of dtype bool."""
    @property
    def kind(self) -> NDArray[np.uint8]:
        """The kind of each answer, as an index into `KINDS`; of dtype uint8."""
    @property
    def policy(self) -> NDArray[np.uint8]:
        """The index of the policy that decided; of dtype uint8."""
    @property
    def limit(self) -> NDArray[np.uint32]:
        """The limit or capacity of that policy; of dtype uint32."""
    @property
    def remaining(self) -> NDArray[np.uint32]:
        """The permits that could still be taken now; of dtype uint32."""
    @property
    def reset_after_ms(self) -> NDArray[np.uint64]:
        """The milliseconds until `remaining` grows; of dtype uint64."""
    @property
    def retry_after_ms(self) -> NDArray[np.uint64]:
        """The milliseconds to wait until the same call can succeed, or `NEVER`; of dtype uint64."""
    @property
    def at_ms(self) -> NDArray[np.uint64]:
        """The time of the decision in milliseconds; of dtype uint64."""
    @property
    def cost(self) -> int:
        """The permits that the call asked for, for each key."""
    def __len__(self) -> int: ...

@final
class ManualClock:
    """A clock for tests, which moves only when you move it. Give it to a limiter as `clock`.

    Times are integers of milliseconds, 0 to 2**52 - 1. Several limiters may share one clock.

    >>> import ratelimit
    >>> clock = ratelimit.ManualClock()
    >>> limiter = ratelimit.Limiter("1/second", clock=clock)
    >>> limiter.allow("ada"), limiter.allow("ada")
    (True, False)
    >>> clock.advance(1_000)
    >>> limiter.allow("ada")
    True
    """

    def __new__(cls, now_ms: int = 0) -> Self: ...
    @property
    def now_ms(self) -> int:
        """The time in milliseconds."""
    def set(self, now_ms: int) -> None:
        """Sets the time, forwards or back."""
    def advance(self, ms: int) -> None:
        """Moves the time forward by so many milliseconds."""

def _address_of(keys: _Array) -> int | None:
    """Returns the address at which check_many reads the keys of an array: its own address if nothing was copied."""

def _check_all(parts: Sequence[tuple[_Handle, Key, int]]) -> dict[str, Any] | _Call[dict[str, Any]]: ...
def _consume_all(
    parts: Sequence[tuple[_Handle, Key, int]], timeout: float | None
) -> dict[str, Any] | _Call[dict[str, Any]]: ...
def _command(arguments: Sequence[str]) -> int:
    """Runs the command with these arguments, the first of which is its own name, and returns the exit status.

    It reads and writes the process's own streams, and lets other threads run meanwhile.
    """

def _detach() -> None:
    """Keeps other threads away from the interpreter. Python calls it at its end.

    A thread that waits for the GIL then is killed, and the process with it.
    """

def _forked() -> None:
    """Counts a fork: Python calls it in each child."""

@final
class _Clients:
    """Finds the key of a request's client by its address."""

    def __new__(cls, trusted_proxies: int | Sequence[str], forwarding_field: str, ipv6_prefix: int) -> Self: ...
    def key(self, peer: str | None, lines: Sequence[bytes]) -> tuple[str, bool]:
        """Returns the client's key, and whether `lines` were ignored because the peer is not trusted.

        `peer` is the address of the other end of the connection, None if it has none. `lines` are the values of the
        forwarding field, in their order.
        """

@final
class _Terms:
    """Holds how a limiter answers over HTTP: its policies' names, the fields to send, the status when saturated."""

    def __new__(
        cls, policies: str | Policy | Iterable[Policy], names: Sequence[str], fields: str, saturated_status: int
    ) -> Self: ...

@final
class _Statuses:
    """Holds the statuses for which a request costs nothing."""

    def __new__(cls, ranges: Sequence[tuple[int, int]]) -> Self: ...
    def __call__(self, status: int) -> bool: ...

def _denies_missing_key(on_missing_key: str) -> bool:
    """Says whether requests without a key are refused: `"allow"` or `"deny"`."""

def _header_key(lines: Sequence[bytes]) -> bytes | None:
    """Returns the key that the values of a header are, None if they are missing or blank."""

def _http_respond(
    attached: Sequence[tuple[_Terms, Decision | None]], accept: Sequence[bytes]
) -> tuple[list[tuple[bytes, bytes]], tuple[int, str, bytes] | None, str | None]:
    """Returns what a response contains because of its limits, and a text for the log, to be written once.

    First its fields, as pairs of bytes; then status, content type and body if a limit refused the request.
    `attached` are the limits of the request, the outermost first: the terms of each and its decision, None if it was
    not asked. `accept` are the values of the request's Accept field, in their order; only a refusal needs them.
    """

def _missing_header_warning(name: str) -> str:
    """Returns the text for the log, to be written once, if a request without this header is not limited."""

def _missing_key_refusal(accept: Sequence[bytes]) -> tuple[int, str, bytes]:
    """Returns status, content type and body of the refusal of a request that has no key."""
