"""Dates a record, and settles trees whose signers have been replaced
(docs/formats.md, "Time stamps", "Renewal files", "Replaced signers")."""
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple, Optional

import tlog
from statements import parse_record
from tlog import Certificate, Policy, TrustBundle, b64, decimal
from wire import Refused, need

MAX_FILE, MAX_LINES, MAX_RESPONSE = 16 << 20, 4096, 32768


class Response(NamedTuple):
    """An accepted time-stamp response. Its times are in seconds since 1970."""
    date: int
    end: int
    authority: str


Accept = Callable[[bytes, bytes], Response]  # checks a response to a statement, or raises Refused


def _read(data: bytes, magic: str) -> tuple[Certificate, list[list[str]]]:
    """Returns the certificate of a renewal or retirements file, and the fields of each line after it."""
    need(len(data) <= MAX_FILE, "more than %d bytes" % MAX_FILE)
    data = data.removeprefix(b"\xef\xbb\xbf").replace(b"\r", b"").strip(b" \t\n") + b"\n"
    need(data.count(b"\n") <= MAX_LINES, "more than %d lines" % MAX_LINES)
    rows = [line.strip(" \t").split(" ", 67) for line in tlog.lines(data)]  # no valid line has 68 fields
    need(rows[0] == [magic], "the first line is not " + magic)
    need(len(rows) > 1 and len(rows[1]) == 2 and rows[1][0] == "certificate", "the second line is not a certificate")
    return tlog.parse_certificate(b64(rows[1][1])), rows[2:]


def _hashes(fields: Sequence[str]) -> list[bytes]:
    need(len(fields) <= 64, "a proof has more than 64 hashes")
    return [b64(field, 32) for field in fields]


def _witnessed(text: list[str]) -> Certificate:
    """Parses a certificate. Of the feeder's and the witnesses' lines, if any, it checks only the form."""
    signatures = []
    for fields in (line.split(" ") for line in text[5:]):
        need(len(fields) == 3 and fields[0] == "\u2014", "not a signature line")
        signatures.append((len(b64(fields[2])), tlog.check_name(fields[1])))
    feeder = next((i for i, signature in enumerate(signatures) if signature == (68, text[0])), len(signatures))
    witnesses = signatures[feeder + 1:]
    ed25519, mldsa = (sum(size == want for size, _ in witnesses) for want in (76, 2432))
    need(ed25519 <= 64 and mldsa <= 32 and ed25519 + mldsa == len(witnesses), "malformed lines of witnesses")
    need(witnesses == sorted(set(witnesses)), "the witnesses do not ascend")
    return tlog.parse_certificate("\n".join(text[:5 + feeder] + [""]).encode())


class Stamp:
    def __init__(self, row: list[str]) -> None:
        need(row[0] == "stamp" and 3 <= len(row) <= 10 and all(row), "not a stamp line")
        self.leaf_hash = tlog.leaf_hash(" ".join(row).encode() + b"\n")
        self.statement, self.responses = b64(row[1]), [b64(field) for field in row[2:]]
        need(all(len(r) <= MAX_RESPONSE for r in self.responses), "a response has more than %d bytes" % MAX_RESPONSE)
        text = tlog.lines(self.statement)
        need(len(text) > 2 and text[0] == "lacre/timestamp/v1", "not a time-stamp statement")
        earlier = text[1].split(" ")
        need(len(earlier) == 3 and earlier[0] == "earlier", "a statement does not name the earlier stamps")
        self.number, self.earlier_root = decimal(earlier[1]), b64(earlier[2], 32)
        self.certificate = _witnessed(text[2:])
        self.dated: Optional[Response] = None  # the response, possibly of a later stamp, that gives the date


class Renewal:
    """A renewal file. The constructor raises Refused if the file must be ignored."""

    def __init__(self, data: bytes) -> None:
        self.certificate, rows = _read(data, "lacre/renewal/v1")
        self.proofs: dict[tuple[int, int], list[bytes]] = {}
        while rows and rows[0][0] == "proof":
            row = rows.pop(0)
            need(len(row) >= 3 and len(self.proofs) < 64, "a malformed proof line, or more than 64")
            sizes = decimal(row[1]), decimal(row[2])
            need(sizes[0] < sizes[1] and all(before < sizes for before in self.proofs), "the proofs do not ascend")
            self.proofs[sizes] = _hashes(row[3:])
        need(not rows or len(rows) % 2 == 1 and len(rows) <= 511, "want at most 256 stamps, with covers lines between")
        self.stamps = [Stamp(row) for row in rows[::2]]
        for before, row, after in zip(self.stamps, rows[1::2], self.stamps[1:]):
            need(row[0] == "covers", "not a covers line")
            tlog.check_inclusion(before.leaf_hash, before.number, after.number, _hashes(row[1:]), after.earlier_root)

    def date_stamps(self, accept: Accept, now: float) -> list[str]:
        """Dates the stamps from the last to the first, and returns the reasons why responses did not count."""
        reasons = []
        later: Optional[Response] = None
        for stamp in reversed(self.stamps):
            valid = []
            for encoded in stamp.responses:
                try:
                    response = accept(encoded, stamp.statement)
                    need(response.end >= now or later and response.end >= later.date,
                         "the authority has expired, and no later stamp covered the response in time")
                    valid.append(response)
                except Refused as err:
                    reasons.append("a response to stamp %d is ignored: %s" % (stamp.number, err))
            if valid:
                later = min(valid + ([later] if later else []), key=lambda r: r.date)
            stamp.dated = later
        return reasons

    def begins_with(self, new: Certificate, old: Certificate) -> bool:
        proof = self.proofs.get((old.size, new.size))
        return new.body == old.body or (new.origin == old.origin and proof is not None and
                                        tlog.consistent(old.size, old.root, new.size, new.root, proof))

    def existed_by(self, tree: Certificate, index: int) -> Optional[Response]:
        """Returns the response that dates the first stamp which contains a record of the tree."""
        return next((s.dated for s in self.stamps if s.certificate.size > index and
                     (self.begins_with(s.certificate, tree) or self.begins_with(tree, s.certificate))), None)

    def settles(self, tree: Certificate, trust: TrustBundle, header_times: Mapping[int, int]) -> bool:
        """Reports whether a tree is settled. header_times is the result of parse_retirements."""
        if self.begins_with(self.certificate, tree) and current(trust, self.certificate):
            return True
        return any(current(trust, stamp.certificate) or _before_retirement(trust, stamp, header_times)
                   for stamp in self.stamps if self.begins_with(stamp.certificate, tree))


def _signers(trust: TrustBundle, c: Certificate) -> set[bytes]:
    """Returns the public keys that cosigned a certificate; empty unless the trust bundle accepts the certificate."""
    policy = trust.policy(c.size)
    if policy is None:
        return set()
    try:
        tlog.check_certificate(policy, c)
    except Refused:
        return set()
    keys = dict(policy.witnesses.values())
    return {keys[s.name] for s in c.cosignatures}


def _replaced_in(policy: Policy, signers: set[bytes]) -> bool:
    kept = sum(key in signers for _, key in policy.witnesses.values())
    return kept < len(signers) and kept <= (len(policy.witnesses) - 1) // 3


def replaced(trust: TrustBundle, c: Certificate) -> bool:
    """Reports whether the trust bundle accepts a certificate and its signers are replaced in the last epoch."""
    return _replaced_in(trust.epochs[-1][1], _signers(trust, c))


def current(trust: TrustBundle, c: Certificate) -> bool:
    if _signers(trust, c) and not replaced(trust, c):
        return True
    last, policy = trust.epochs[-1]
    return c.origin == trust.origin and (last == 0 or c.size <= last) and tlog.has_quorum(policy, c)


def _before_retirement(trust: TrustBundle, stamp: Stamp, header_times: Mapping[int, int]) -> bool:
    signers = _signers(trust, stamp.certificate)
    for (last, _), (_, following) in zip(trust.epochs, trust.epochs[1:]):
        if last >= stamp.certificate.size and _replaced_in(following, signers):
            retirement = header_times.get(last - 1)
            return stamp.dated is not None and retirement is not None and stamp.dated.date * 10**9 < retirement
    return False


def parse_retirements(data: bytes, trust: TrustBundle) -> dict[int, int]:
    """Returns the block time in nanoseconds for each header's index, or raises Refused if the file must be ignored."""
    c, rows = _read(data, "lacre/retirements/v1")
    need(len(rows) <= 1024, "%d headers, want at most 1024" % len(rows))
    need(current(trust, c), "its certificate is not by the current keys")
    times: dict[int, int] = {}
    for row in rows:
        need(len(row) >= 3 and row[0] == "header", "not a header line")
        index, leaf = decimal(row[1]), b64(row[2])
        need(index > max(times, default=-1), "the headers do not ascend")
        tlog.check_inclusion(tlog.leaf_hash(leaf), index, c.size, _hashes(row[3:]), c.root)
        times[index] = parse_record(leaf, "block_header")["block_time_unix_nano"]
    return times
