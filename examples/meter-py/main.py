#!/usr/bin/python3
"""A meter in Python: signs a recording, sends it to a gateway by gRPC, and verifies the receipt.

usage: main.py [--strict] [--wide] METER-DIRECTORY TRUST GATEWAY CA [RECORDING.csv]

Without a recording it only sends heartbeats. With --wide, the recording has counts of up to 32 bits.

With --strict, or LACRE_STRICT=1, the exit code tells a script whether it may repeat the command: 0 recorded;
1 recorded, but refused by the module or late; 3 nothing was signed; 5 a sample is signed, but not known to be
recorded. After 5, run it without the recording, which sends what waits. Only "lacre receipt verify" or verify.py
decides if a value may be used.

METER-DIRECTORY is what `lacre meter keygen` and `lacre meter register` made, with tls.crt, a certificate of its tls.pem.
TRUST is the network's trust bundle, GATEWAY host:port, and CA the certificate that the gateway's own must be of.
docs/tutorials/your-own-meter.md says how to make the stubs and where the files come from.

Signing, outbox and verifier are those of ../verify-py; this file and retries.py connect them to a gateway.

Unlike the Go SDK, it accepts receipts, blocks and positions from retired replica keys. A real meter must also follow
"Meters and replaced signers" in docs/formats.md.
"""
import csv
import json
import os
import sys
import time
import traceback
from dataclasses import dataclass
from pathlib import Path
from typing import List, Optional, Set

import grpc
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, load_pem_private_key

from lacre.ingest.v1.ingest_pb2 import GetHeadRequest, GetHeadResponse, SubmitHeartbeatRequest, SubmitRequest
from retries import Connection, retry_each

sys.path.append(str(Path(__file__).resolve().parent.parent / "verify-py"))
import meter
import tlog
import verify
import wire

NOT_SYNCHRONISED, RICE = 3, 2  # docs/formats.md, "Messages"
ANSWER_WITHIN = 30  # seconds
LATE = 2  # a measurement's disposition
UNUSABLE, FAILED, UNDELIVERED, USAGE = 1, 3, 5, 64  # exit codes under --strict


class Failure(Exception):
    """Ends a run with a message for the user."""


@dataclass
class Progress:
    """How far a run got, which decides its exit code under --strict."""
    undelivered: bool = False  # a signed sample has no receipt yet
    unusable: bool = False  # a sample was recorded without a value, or late


def connect(gateway: str, ca: Path, directory: Path) -> Connection:
    """Connects with the meter's registered TLS key, and accepts only a certificate issued by the CA."""
    credentials = grpc.ssl_channel_credentials(ca.read_bytes(), (directory / "tls.pem").read_bytes(),
                                               (directory / "tls.crt").read_bytes())
    return Connection(gateway, credentials)


def open_meter(directory: Path) -> meter.Meter:
    registered = json.loads((directory / "meter.json").read_text())
    key = load_pem_private_key((directory / "key.pem").read_bytes(), None)
    if not isinstance(key, Ed25519PrivateKey):
        raise Failure("%s is not an Ed25519 key: make one with \"lacre meter keygen\"" % (directory / "key.pem"))
    outbox = directory / "outbox-py"
    outbox.mkdir(exist_ok=True)
    return meter.Meter(bytes.fromhex(registered["network_id"]), registered["meter_id"], registered["channels"],
                       registered["sample_rate_millihertz"], key.private_bytes(Encoding.Raw, PrivateFormat.Raw, NoEncryption()),
                       meter.Outbox(str(outbox), 1))


def report_retry(reason: str, detail: str, said: Set[str]) -> None:
    """Prints each reason for a retry once."""
    if reason and reason not in said:
        said.add(reason)
        print(detail + " (trying again)", file=sys.stderr)


def place(connection: Connection, meter_id: str) -> GetHeadResponse:
    """Fetches the newest block and the meter's position on the ledger. Call it before signing anything."""
    said: Set[str] = set()
    request = GetHeadRequest(meter_id=meter_id)
    while True:
        head = connection.call(lambda gateway: gateway.GetHead(request, timeout=ANSWER_WITHIN))
        if head.place.told:
            connection.record_progress()
            return head
        report_retry("not registered",
                     "the gateway has not reported the position of %s; if this persists, the meter is not registered "
                     "with the tls.pem that is used here" % meter_id, said)
        time.sleep(1)


def submit(connection: Connection, waiting: Path, trust: tlog.TrustBundle, said: Set[str],
           progress: Progress) -> Optional[float]:
    """Sends a sample once. Returns None if its receipt verifies, and otherwise the gateway's retry hint in seconds."""
    request = SubmitRequest(**meter.read_stored(str(waiting), ["header", "signature", "raw_vector"]))
    answer = connection.call(lambda gateway: gateway.Submit(request, timeout=ANSWER_WITHIN))
    if answer.refusal.permanent:
        waiting.rename(waiting.with_suffix(".refused"))  # kept: a refusal proves nothing
        raise Failure("refused: %s: %s" % (answer.refusal.reason, answer.refusal.detail))
    if not answer.HasField("receipt"):
        refusal = answer.refusal  # transient; without a reason the answer is pending
        report_retry(refusal.reason, "not accepted yet: %s: %s" % (refusal.reason, refusal.detail), said)
        return refusal.retry_after_millis / 1000

    judged = verify.Verifier(answer.receipt.receipt, trust)
    report = judged.run()
    if report["verdict"] != verify.VERIFIED or judged.measurement["header"] != request.header:
        raise Failure("the gateway gave no receipt of this sample: " + report["conclusion"])
    receipt = waiting.with_suffix(".receipt")
    meter.write_durably(str(receipt), answer.receipt.receipt)
    waiting.unlink()
    connection.record_progress()
    print("sample %d is certified: %s" % (judged.header["counter"], receipt))
    if judged.claim["code"] != 0 or judged.measurement["disposition"] == LATE:
        progress.unusable = True
        print("sample %d has no value to use; do not send it again" % judged.header["counter"], file=sys.stderr)
    return None


def split_wide(counts: List[int]) -> List[List[int]]:
    """The two channels of one signal: "Wide counts" in docs/formats.md."""
    if not all(-2**31 <= count < 2**31 for count in counts):
        raise ValueError("a count does not fit in 32 bits")
    return [[count >> 16 for count in counts], [(count + 32768) % 65536 - 32768 for count in counts]]


def read(recording: Path, wide: bool) -> List[List[int]]:
    """One list of 16-bit values for each column of per mille, or two for each column of wide counts."""
    with recording.open(newline="") as file:
        rows = [row for row in csv.reader(line for line in file if not line.startswith("#"))][1:]
    if not rows:
        raise Failure("%s has no values: want a title and a line for each instant" % recording)
    try:
        if wide:
            return [half for column in zip(*rows, strict=True) for half in split_wide([int(cell) for cell in column])]
        return [[round(5000 * float(cell)) for cell in column] for column in zip(*rows)]
    except ValueError as e:
        raise Failure("%s: %s; want lines of numbers such as %s" % (recording, e, "70000,-5" if wide else "0.25,0.5"))


def send(arguments: List[str], progress: Progress) -> None:
    wide = arguments[:1] == ["--wide"]
    if wide:
        arguments = arguments[1:]
    if len(arguments) not in (4, 5):
        raise Failure(__doc__)
    if not arguments[2].rpartition(":")[0]:
        raise Failure("the gateway is %r: want HOST:PORT" % arguments[2])
    directory, trust_file, ca = (Path(arguments[i]) for i in (0, 1, 3))
    trust = tlog.TrustBundle(trust_file.read_bytes())
    own = open_meter(directory)
    connection = connect(arguments[2], ca, directory)
    progress.undelivered = len(arguments) == 4 and any(Path(own.outbox.folder).glob("*.json"))

    head = place(connection, own.meter_id)
    counter, digest = meter.newest_sample(head.place.proofs, trust, own.meter_id)
    if own.outbox.go_on_after(counter, digest):
        print("the outbox was lost or old: going on after sample %d" % counter)
    height, block, _ = meter.known_block(head.proof, trust)

    if len(arguments) == 5:
        own.sample(read(Path(arguments[4]), wide), time.time_ns(), NOT_SYNCHRONISED, height, block, RICE)
        progress.undelivered = True
    else:
        request = SubmitHeartbeatRequest(record=own.heartbeat(time.time_ns(), NOT_SYNCHRONISED, height, block))
        connection.call(lambda gateway: gateway.SubmitHeartbeat(request, timeout=ANSWER_WITHIN))
        print("the gateway took the heartbeat")

    outbox = sorted(Path(own.outbox.folder).glob("*.json"))  # this sample, and what earlier runs left
    said: Set[str] = set()
    retry_each(outbox, lambda waiting: submit(connection, waiting, trust, said, progress))


def proxy() -> str:
    """gRPC for Python silently uses the environment's proxy, even for this machine."""
    names = [name for name in ("grpc_proxy", "https_proxy", "http_proxy") if os.environ.get(name)]
    return "; it was tried through the proxy in %s, unless no_proxy names the gateway" % names[0] if names else ""


def try_to_send(arguments: List[str], progress: Progress) -> Optional[str]:
    """Returns why the run failed, or None."""
    try:
        send(arguments, progress)
    except (Failure, meter.Damaged) as err:
        return str(err)
    except grpc.RpcError as err:
        return "the gateway did not answer, and the next run sends what waits: %s%s" % (err.details(), proxy())
    except OSError as err:
        return "%s: %s" % (err.filename, err.strerror)
    except wire.Refused as err:
        return "TRUST, or what the gateway gave, does not hold: %s" % err
    except Exception:  # Python would exit with 1, which under --strict means "recorded"
        return traceback.format_exc()
    return None


def main(arguments: List[str]) -> int:
    try:
        strict = "--strict" in arguments or verify.is_strict(None, default="0")
    except ValueError as err:
        print(err, file=sys.stderr)
        return USAGE
    progress = Progress()
    failure = try_to_send([argument for argument in arguments if argument != "--strict"], progress)
    if failure is None:
        return UNUSABLE if strict and progress.unusable else 0
    print(failure, file=sys.stderr)
    if not strict:
        return 1
    return UNDELIVERED if progress.undelivered else FAILED


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
