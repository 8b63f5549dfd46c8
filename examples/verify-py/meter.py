#!/usr/bin/python3
"""The signing half of a meter's firmware, from docs/formats.md ("Samples", "Raw vectors", "What a meter must do").

usage: meter.py CHALLENGE > ANSWER

CHALLENGE is what `lacre meter conformance --challenge` writes: a meter, its key's seed, and captures, in the form of
core/testdata/meter.json. ANSWER is the same with what a meter makes of them; `lacre meter conformance ANSWER --vectors`
judges it.
"""
import json
import os
import re
import sys
from typing import Any, Dict, Sequence

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ed25519

import crypto
import raw
import statements
import tlog
import wire


def write_durably(path: str, content: bytes) -> None:
    """Replaces a file, so that a power cut leaves either the old content or the new one."""
    with open(path + ".new", "wb") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    os.replace(path + ".new", path)
    folder = os.open(os.path.dirname(path) or ".", os.O_RDONLY)
    try:
        os.fsync(folder)
    finally:
        os.close(folder)


class Damaged(Exception):
    """A file of the outbox cannot be read. The message names it, and gives the remedy."""


def read_stored(path: str, hex_fields: Sequence[str], number_fields: Sequence[str] = ()) -> Dict[str, Any]:
    """Returns the named fields of a file in the outbox, as bytes and integers."""
    try:
        with open(path, "rb") as file:
            stored = json.load(file)
        fields: Dict[str, Any] = {name: bytes.fromhex(stored[name]) for name in hex_fields}
        fields.update({name: int(stored[name]) for name in number_fields})
    except (ValueError, KeyError, TypeError) as err:
        raise Damaged("%s is damaged: move it out of its folder and keep it. The next run continues after the newest "
                      "sample in the outbox or on the ledger." % path) from err
    return fields


class Outbox:
    """The meter's durable state: its samples until each one's receipt has verified, and the chain's end."""

    def __init__(self, folder, first_counter):
        self.folder, self.state = folder, os.path.join(folder, "chain")
        if os.path.exists(self.state):
            saved = read_stored(self.state, ["previous"], ["counter"])
            self.counter, self.previous = saved["counter"], saved["previous"]
        else:
            self.counter, self.previous = first_counter, b""
        self._count_newest()

    def _count_newest(self) -> None:
        """Counts a sample that was stored just before a power cut. It will be sent, so its counter is used (F4)."""
        names = sorted(name for name in os.listdir(self.folder) if re.fullmatch(r"\d{20}\.json", name))
        if not names or int(names[-1][:20]) < self.counter:
            return
        header = read_stored(os.path.join(self.folder, names[-1]), ["header"])["header"]
        self._count(int(names[-1][:20]), crypto.digest("sample", crypto.pae(crypto.SAMPLE_HEADER, header)))

    def keep(self, counter, digest, sample):
        """Makes the sample durable, and then its counter and digest."""
        self._write(os.path.join(self.folder, "%020d.json" % counter), sample)
        self._count(counter, digest)

    def _count(self, counter: int, digest: bytes) -> None:
        self._write(self.state, {"counter": counter + 1, "previous": digest.hex()})
        self.counter, self.previous = counter + 1, digest

    def go_on_after(self, counter, digest):
        """Adopts the ledger's position (newest_sample). True if this outbox was behind, because it was lost or is an old copy."""
        behind = counter >= self.counter or (counter == self.counter - 1 and digest != self.previous)
        if behind:
            self.counter, self.previous = counter + 1, digest
        return behind

    def _write(self, path, value):
        write_durably(path, json.dumps(value).encode())


class Memory(Outbox):
    """No outbox: for examples only."""

    def __init__(self, first_counter):
        self.counter, self.previous = first_counter, b""

    def _write(self, path, value):
        pass

    folder = state = ""


class Meter:
    """A meter with an Ed25519 key. A secure element signs with P-256 instead: 64 bytes r || s, s at most half the order."""

    def __init__(self, network_id, meter_id, channels, rate_millihertz, seed, outbox):
        self.network_id, self.meter_id, self.channels, self.rate = network_id, meter_id, channels, rate_millihertz
        self.key, self.outbox = ed25519.Ed25519PrivateKey.from_private_bytes(seed), outbox

    def sample(self, values, captured_at_unix_nano, clock_sync, known_height, known_block, encoding, evidence=(), status_flags=0):
        """Signs one capture, and stores it before returning it."""
        assert len(values) == self.channels
        vector = raw.encode(values, encoding)
        header = wire.encode("SampleHeader", {
            "network_id": self.network_id, "meter_id": self.meter_id,
            "counter": self.outbox.counter, "previous": self.outbox.previous,
            "captured_at_unix_nano": captured_at_unix_nano, "clock_sync": clock_sync,
            "known_height": known_height, "known_block": known_block,
            "channels": len(values), "samples_per_channel": len(values[0]), "sample_rate_millihertz": self.rate,
            "encoding": encoding, "raw_digest": crypto.digest("rawvector", vector),
            "evidence": evidence, "status_flags": status_flags,
        })
        signed = crypto.pae(crypto.SAMPLE_HEADER, header)
        sample = {"header": header.hex(), "signature": self.key.sign(signed).hex(), "raw_vector": vector.hex()}
        self.outbox.keep(self.outbox.counter, crypto.digest("sample", signed), sample)
        return sample

    def heartbeat(self, at_unix_nano, clock_sync, known_height, known_block, status_flags=0):
        """Signs a heartbeat for an idle meter, and returns the record for SubmitHeartbeat."""
        newest, digest = (self.outbox.counter - 1, self.outbox.previous) if self.outbox.previous else (0, b"")
        heartbeat = wire.encode("Heartbeat", {
            "network_id": self.network_id, "meter_id": self.meter_id, "newest_counter": newest, "newest_sample": digest,
            "at_unix_nano": at_unix_nano, "clock_sync": clock_sync,
            "known_height": known_height, "known_block": known_block, "status_flags": status_flags,
        })
        signature = self.key.sign(crypto.pae(crypto.HEARTBEAT, heartbeat))
        return wire.encode("Record", {"heartbeat": {"heartbeat": heartbeat, "signature": signature}})

    def public_key(self):
        """The tagged key that the notified body registers."""
        raw_form = serialization.Encoding.Raw, serialization.PublicFormat.Raw
        return bytes([crypto.ZIP215]) + self.key.public_key().public_bytes(*raw_form)


def certified(proof, trust):
    """A tlog-proof from a gateway whose leaf the ledger has, by the trust bundle."""
    p = tlog.parse_receipt(proof)
    c = p.certificate
    tlog.check_inclusion(tlog.leaf_hash(p.leaf), p.index, c.size, p.proof, c.root)
    policy = trust.policy(c.size)
    wire.need(policy is not None, "the trust bundle ends before size %d" % c.size)
    tlog.check_certificate(policy, c)
    return p


def known_block(proof, trust):
    """Height and header digest of the block that a gateway's GetHead proves, and when it was certified (seconds): the next
    sample may name it if it is captured no earlier."""
    p = certified(proof, trust)
    wire.need(p.index == p.certificate.size - 1, "record %d of %d is not the last" % (p.index, p.certificate.size))
    header = statements.parse_record(p.leaf, "block_header")
    return header["height"], crypto.digest("blockheader", p.leaf), tlog.median_time(p.certificate)


def newest_sample(proofs, trust, meter_id):
    """Counter and digest of a meter's newest sample that the ledger knows of, from the place in a gateway's GetHead: a meter
    that lost its state resumes after it (F13). Zero and no bytes when there is none."""
    newest = 0, b""
    for proof in proofs:
        leaf = certified(proof, trust).leaf
        beat = statements.parse_any_record(leaf)["heartbeat"]
        if beat:
            of = wire.decode("Heartbeat", beat["heartbeat"])
            found = of["newest_counter"], of["newest_sample"]
        else:
            _, of, claim = statements.parse_measurement(leaf)
            found = of["counter"], claim["sample"]
        wire.need(of["meter_id"] == meter_id, "the proof is about meter %s, not %s" % (of["meter_id"], meter_id))
        newest = max(newest, found)
    return newest


def answer(challenge):
    """A challenge with the samples that a new meter makes of it, in order. Its times are numbers or strings."""
    meter = Meter(bytes.fromhex(challenge["network_id"]), challenge["meter_id"], challenge["channels"],
                  challenge["sample_rate_millihertz"], bytes.fromhex(challenge["seed"]), Memory(challenge["first_counter"]))
    samples = [{**s, **meter.sample(json.loads(s["values"]), int(s["captured_at_unix_nano"]), s["clock_sync"],
                                    s["known_height"], bytes.fromhex(s["known_block"]), s["encoding"],
                                    [dict(e, digest=bytes.fromhex(e["digest"])) for e in s["evidence"]],
                                    s["status_flags"])} for s in challenge["samples"]]
    return {**challenge, "public_key": meter.public_key().hex(), "samples": samples}


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with open(sys.argv[1]) as given:
        json.dump(answer(json.load(given)), sys.stdout, indent=2)
    print()
