"""Reconnecting and backing off: "Retries" in docs/formats.md."""
import random
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Callable, Optional, Sequence, TypeVar

import grpc

from lacre.ingest.v1.ingest_pb2_grpc import IngestServiceStub

RECONNECTS = 2  # for one call, before the run ends
RECONNECT_AFTER = 60.0  # seconds without progress
FIRST_BACKOFF = 1.0  # seconds
MAX_BACKOFF = 30.0
MAX_HINT = 300.0
# Later samples overtake a deferred one, which leaves a gap in the meter's counters. The ledger allows 64 by default.
WINDOW = 16
KEEP_ORDER = 30.0  # seconds for which later samples wait, so that a brief overload leaves no gap

Result = TypeVar("Result")


class Connection:
    """A connection to a gateway that is replaced when a call gets no answer in time. It sends no keepalives.

    It is also replaced after a minute without progress. The gateway may reach no replica, and a load balancer can then
    choose another.
    """

    def __init__(self, address: str, credentials: grpc.ChannelCredentials) -> None:
        self.address = address
        self.credentials = credentials
        self.channel = self._open()
        self.waiting_since = time.monotonic()

    def _open(self) -> grpc.Channel:
        # By default, channels to one address share their TCP connection, even a dead one.
        return grpc.secure_channel(self.address, self.credentials, [("grpc.use_local_subchannel_pool", 1)])

    def _reconnect(self, why: str) -> None:
        print(why + " (reconnecting)", file=sys.stderr)
        self.channel.close()
        self.channel = self._open()
        self.waiting_since = time.monotonic()

    def record_progress(self) -> None:
        """Call it for the meter's position, and for each receipt."""
        self.waiting_since = time.monotonic()

    def call(self, step: Callable[[IngestServiceStub], Result]) -> Result:
        """Runs step, and repeats it on a new connection if one of its calls times out."""
        if time.monotonic() - self.waiting_since >= RECONNECT_AFTER:
            self._reconnect("the gateway has made no progress for a minute")
        for _ in range(RECONNECTS):
            try:
                return step(IngestServiceStub(self.channel))
            except grpc.RpcError as err:
                if err.code() != grpc.StatusCode.DEADLINE_EXCEEDED:
                    raise
            self._reconnect("the gateway did not answer in time")
        return step(IngestServiceStub(self.channel))


@dataclass
class Pending:
    sample: Path
    due: float = float("-inf")  # on the monotonic clock
    backoff: float = FIRST_BACKOFF
    keeps_order_until: float = float("inf")  # set by its first deferral


def next_to_send(queue: Sequence[Pending]) -> Pending:
    """Returns the sample that is due first, among those that need not wait for an earlier one."""
    candidates = []
    for pending in queue[:WINDOW]:
        candidates.append(pending)
        if pending.due <= pending.keeps_order_until:
            break
    return min(candidates, key=lambda pending: pending.due)


def retry_each(samples: Sequence[Path], submit: Callable[[Path], Optional[float]]) -> None:
    """Submits each sample until submit returns None. Any other result is a retry hint in seconds, or 0 for none."""
    queue = [Pending(sample) for sample in samples]
    while queue:
        first = next_to_send(queue)
        time.sleep(max(0.0, first.due - time.monotonic()))
        hint = submit(first.sample)
        if hint is None:
            queue.remove(first)
            continue

        delay = random.uniform(first.backoff / 2, first.backoff)  # so that meters do not retry together
        first.due = time.monotonic() + max(delay, min(hint, MAX_HINT))
        first.keeps_order_until = min(first.keeps_order_until, time.monotonic() + KEEP_ORDER)
        first.backoff = min(2 * first.backoff, MAX_BACKOFF)
