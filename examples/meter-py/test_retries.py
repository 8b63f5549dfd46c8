"""Tests of retries.py. examples/check.sh runs them, with the generated stubs in PYTHONPATH."""
import os
import random
import select
import socket
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Callable, Dict, List, Optional, Set
from unittest import mock

import grpc

import main
import retries
from lacre.ingest.v1.ingest_pb2 import (GetHeadRequest, GetHeadResponse, MeterPlace, Refusal, SubmitRequest,
                                        SubmitResponse)
from lacre.ingest.v1.ingest_pb2_grpc import (IngestServiceServicer, IngestServiceStub,
                                             add_IngestServiceServicer_to_server)

PATIENT = 600  # seconds for a call that must succeed
HASTY = 0.1  # seconds for a call that cannot succeed


class Gateway(IngestServiceServicer):
    """Reaches a replica only while has_replicas returns true, and never certifies a sample."""

    def __init__(self) -> None:
        self.has_replicas: Callable[[], bool] = lambda: True

    def GetHead(self, request: GetHeadRequest, context: grpc.ServicerContext) -> GetHeadResponse:
        return GetHeadResponse(proof=b"head", place=MeterPlace(told=self.has_replicas()))

    def Submit(self, request: SubmitRequest, context: grpc.ServicerContext) -> SubmitResponse:
        return SubmitResponse(refusal=Refusal(reason="TOO_LATE" if self.has_replicas() else "NOT_READY",
                                              permanent=self.has_replicas()))


class Proxy:
    """Forwards loopback connections to a port, and discards the data of those that were silenced."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.accepted = 0
        self.silenced = 0  # the number of connections, from the first, whose data is discarded
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            client, _ = self.listener.accept()
            self.accepted += 1
            threading.Thread(target=self.forward, args=(client, self.accepted), daemon=True).start()

    def forward(self, client: socket.socket, number: int) -> None:
        with client, socket.create_connection(("127.0.0.1", self.port)) as server:
            try:
                while True:
                    source = select.select([client, server], [], [])[0][0]
                    data = source.recv(65536)
                    if not data:
                        return
                    if number > self.silenced:
                        (server if source is client else client).sendall(data)
            except ConnectionError:
                return


class TestConnection(unittest.TestCase):
    def setUp(self) -> None:
        for name in ("grpc_proxy", "https_proxy", "http_proxy"):  # gRPC would use them even for this machine
            os.environ.pop(name, None)
        self.server = grpc.server(ThreadPoolExecutor(1))
        self.gateway = Gateway()
        add_IngestServiceServicer_to_server(self.gateway, self.server)
        self.proxy = Proxy(self.server.add_secure_port("127.0.0.1:0", grpc.local_server_credentials()))
        self.server.start()
        self.addCleanup(self.server.stop, None)

        self.clock = Clock()
        for module in (retries, main):
            patch = mock.patch.object(module, "time", self.clock)
            patch.start()
            self.addCleanup(patch.stop)
        address = "127.0.0.1:%d" % self.proxy.listener.getsockname()[1]
        self.connection = retries.Connection(address, grpc.local_channel_credentials())
        self.addCleanup(lambda: self.connection.channel.close())

    def get_head(self, timeouts: List[float]) -> bytes:
        """Makes one call, whose attempts have the given timeouts."""
        def step(gateway: IngestServiceStub) -> bytes:
            return bytes(gateway.GetHead(GetHeadRequest(), timeout=timeouts.pop(0)).proof)
        return self.connection.call(step)

    def test_a_silent_connection_is_replaced(self) -> None:
        self.get_head([PATIENT])
        self.get_head([PATIENT])
        self.assertEqual(self.proxy.accepted, 1)

        self.proxy.silenced = 1
        self.assertEqual(self.get_head([HASTY, PATIENT]), b"head")
        self.assertEqual(self.proxy.accepted, 2)

    def test_a_silent_gateway_ends_the_run(self) -> None:
        self.proxy.silenced = 1000
        timeouts = [HASTY] * (retries.RECONNECTS + 1)
        with self.assertRaises(grpc.RpcError):
            self.get_head(timeouts)
        self.assertEqual(timeouts, [])

    def cut_off_the_first_connection(self) -> None:
        """After ten minutes the gateway recovers, so that a meter that stays with it fails the test and ends."""
        self.gateway.has_replicas = lambda: self.proxy.accepted > 1 or self.clock.now > 600

    def test_a_gateway_without_the_position_is_left(self) -> None:
        self.cut_off_the_first_connection()
        main.place(self.connection, "north")
        self.assertEqual((self.proxy.accepted, self.clock.now), (2, retries.RECONNECT_AFTER))

    def test_a_gateway_without_receipts_is_left(self) -> None:
        self.cut_off_the_first_connection()
        with tempfile.TemporaryDirectory() as outbox, self.assertRaisesRegex(main.Failure, "TOO_LATE"):
            sample = Path(outbox, "1.json")
            sample.write_text('{"header": "", "signature": "", "raw_vector": ""}')
            retries.retry_each([sample],
                               lambda path: main.submit(self.connection, path, mock.Mock(), set(), main.Progress()))
        self.assertEqual(self.proxy.accepted, 2)
        self.assertTrue(0 <= self.clock.now - retries.RECONNECT_AFTER <= retries.MAX_BACKOFF, self.clock.now)

    def test_slow_progress_keeps_the_connection(self) -> None:
        for _ in range(10):
            self.clock.sleep(retries.RECONNECT_AFTER - 1)
            main.place(self.connection, "north")
        self.assertEqual(self.proxy.accepted, 1)


class Clock:
    """Replaces the module time."""
    now = 0.0

    def monotonic(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += seconds


def simulate(count: int, answer: Callable[[int, float], Optional[float]]) -> Dict[int, List[float]]:
    """Returns when each of count samples was submitted. answer gets a sample's number and the time."""
    clock = Clock()
    attempts: Dict[int, List[float]] = {number: [] for number in range(count)}

    def submit(sample: Path) -> Optional[float]:
        attempts[int(sample.name)].append(clock.now)
        return answer(int(sample.name), clock.now)

    with mock.patch.object(retries, "time", clock), mock.patch.object(retries, "random", random.Random(1)):
        retries.retry_each([Path(str(number)) for number in attempts], submit)
    return attempts


class TestBackoff(unittest.TestCase):
    def test_delays_grow_to_a_cap_without_a_useful_hint(self) -> None:
        for hint in (0.0, 0.1):
            times = simulate(1, lambda _, now: hint if now < 600 else None)[0]
            for i, (before, after) in enumerate(zip(times, times[1:])):
                limit = min(2**i, 30)
                self.assertTrue(limit / 2 <= after - before <= limit, (hint, i, times))

    def test_a_long_hint_is_capped_and_delays_no_other_sample(self) -> None:
        attempts = simulate(40, lambda number, now: 3600 if number == 0 and now < 500 else None)
        self.assertEqual(attempts.pop(0), [0, 300, 600])
        self.assertEqual(list(attempts.values()), [[0]] * 39)

    def test_a_brief_overload_keeps_the_order(self) -> None:
        attempts = simulate(5, lambda number, now: 0 if number == 0 and now < 10 else None)
        accepted = attempts.pop(0)[-1]
        self.assertEqual(list(attempts.values()), [[accepted]] * 4)

    def test_a_sample_that_stays_pending_is_overtaken(self) -> None:
        attempts = simulate(2, lambda number, now: 0 if number == 0 and now < 200 else None)
        self.assertLessEqual(attempts[1][0], retries.KEEP_ORDER)

    def test_gaps_are_bounded(self) -> None:
        attempts = simulate(200, lambda number, now: 60 if number % 2 == 0 and now == 0 else None)
        overtaken: Set[int] = {number for number, times in attempts.items() if len(times) > 1}
        self.assertEqual(len(overtaken), retries.WINDOW)


if __name__ == "__main__":
    unittest.main()
