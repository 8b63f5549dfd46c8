"""The register's Merkle tree and its proofs (docs/formats.md, "The register")."""
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple, Optional

import crypto
import wire
from wire import Refused, need

PREFIXES = (b"a/", b"b/", b"c/", b"config", b"d/", b"expiry", b"l/", b"m/", b"n/", b"network", b"o/", b"q/", b"t/",
            b"u/", b"v/", b"w/", b"x/", b"y/")
SINCE = 5  # the first record version with a register
MAGIC = b"lacre/register-proof/v1\n"  # the first line of a register file
TABLE_MAGIC = b"lacre/table-proof/v1\n"  # the first line of a table file
MAX_PROOF = 1 << 20  # bytes of the proof for a bundle
MAX_DEPTH = 2048
HIDDEN, BRANCH, LEAF, VALUE = range(4)


class NotProven(Refused):
    """The proof does not cover a key."""


class Span(NamedTuple):
    """The keys from start up to but excluding end. An empty end means that there is no upper bound."""
    start: bytes = b""
    end: bytes = b""

    def has(self, key: bytes) -> bool:
        return self.start <= key and (not self.end or key < self.end)

    def overlaps(self, other: "Span") -> bool:
        first = max(self.start, other.start)
        return self.has(first) and other.has(first)


def only(key: bytes) -> Span:
    return Span(key, key + b"\0")


def value_digest(value: bytes) -> bytes:
    return crypto.digest("registervalue", value)


def leaf_hash(key: bytes, digest: bytes) -> bytes:
    return crypto.digest("registerleaf", digest + key)


def branch_hash(split: bytes, left: bytes, right: bytes) -> bytes:
    return crypto.digest("registerbranch", left + right + split)


def commitment(writes: bytes, root: bytes) -> bytes:
    """Returns the field writes of a block header from record version 5."""
    return crypto.digest("statecommitment", writes + root)


def split_key(first: bytes, last: bytes) -> bytes:
    """Returns the split key of a subtree, given its smallest and its largest key."""
    common = next((i for i, (a, b) in enumerate(zip(first, last)) if a != b), len(first))
    if common == len(first):
        return first + b"\0"
    below = (first[common] ^ last[common]).bit_length() - 1  # bits below the highest one that differs
    return last[:common] + bytes([last[common] >> below << below])


def _field(data: bytes) -> bytes:
    return wire.put_varint(len(data)) + data


def build(entries: Mapping[bytes, bytes], wanted: Sequence[Span] = (), span: Span = Span()) -> tuple[bytes, bytes]:
    """Returns the root of the tree of entries, and the encoded tree that reveals the wanted keys."""
    first, last = min(entries), max(entries)
    if first == last:
        digest = value_digest(entries[first])
        root, encoded = leaf_hash(first, digest), bytes([LEAF]) + _field(first) + digest
        if any(keys.has(first) for keys in wanted):
            encoded = bytes([VALUE]) + _field(first) + _field(entries[first])
    else:
        split = split_key(first, last)
        (left, before), (right, after) = (
            build({key: value for key, value in entries.items() if half.has(key)}, wanted, half)
            for half in (Span(span.start, split), Span(split, span.end)))
        root, encoded = branch_hash(split, left, right), bytes([BRANCH]) + _field(split) + before + after
    return root, encoded if any(span.overlaps(keys) for keys in wanted) else bytes([HIDDEN]) + root


class Register:
    """The part of the register that a proof covers. The constructor raises Refused unless the proof leads to
    header_writes, the field writes of a certified block header."""

    def __init__(self, header_writes: bytes, proof: bytes) -> None:
        self._proof, self._at = proof, 0
        self._values: dict[bytes, bytes] = {}
        self._hidden: list[Span] = []
        writes = self._take(32)
        root = self._tree()
        need(self._at == len(proof), "bytes follow the register proof")
        need(commitment(writes, root) == header_writes, "the register proof does not lead to the block header")

    def get(self, key: bytes) -> Optional[bytes]:
        """Returns the value of a key, or None if the key is proven absent."""
        if not key.startswith(PREFIXES) or any(span.has(key) for span in self._hidden):
            raise NotProven("the register proof does not cover %r" % key)
        return self._values.get(key)

    def _take(self, count: int) -> bytes:
        self._at += count
        need(self._at <= len(self._proof), "the register proof ends early")
        return self._proof[self._at - count:self._at]

    def _field(self) -> bytes:
        length, self._at = wire.varint(self._proof, self._at, len(self._proof))
        need(length > 0, "a key or value is empty")
        return self._take(length)

    def _tree(self) -> bytes:
        """Reads the tree and returns its root. The tree may be deeper than Python's stack, so this does not recurse."""
        above: list[tuple[bytes, Span, Optional[bytes]]] = []  # open branches: split key, span, hash of the left child
        span = Span()
        while True:
            tag = self._take(1)[0]
            if tag == HIDDEN:
                self._hidden.append(span)
                node = self._take(32)
            else:
                key = self._field()
                need(len(above) <= MAX_DEPTH, "the tree is too deep")
                need(span.has(key) and (tag != BRANCH or key != span.start), "a key is out of order")
                if tag == BRANCH:
                    above.append((key, span, None))
                    span = Span(span.start, key)
                    continue
                node = self._leaf(tag, key)
            while above and (left := above[-1][2]) is not None:
                node = branch_hash(above.pop()[0], left, node)
            if not above:
                return node
            split, parent, _ = above.pop()
            above.append((split, parent, node))
            span = Span(split, parent.end)

    def _leaf(self, tag: int, key: bytes) -> bytes:
        if tag == LEAF:
            self._hidden.append(only(key))
            return leaf_hash(key, self._take(32))
        need(tag == VALUE, "a node has the unknown tag %d" % tag)
        self._values[key] = self._field()
        return leaf_hash(key, value_digest(self._values[key]))

    def newest(self, subject: str) -> bytes:
        """Returns the digest of the newest statement on a meter, module, correction or doubt; empty if there is none."""
        kind, _, name = subject.partition("/")
        prefix, number = {"meter": ("m/", 1), "correction": ("m/", 13), "algorithm": ("a/", 1), "doubt": ("d/", 1)}[kind]
        value = self.get((prefix + name).encode()) or b""
        references = wire.fields(value, number)
        return bytes(wire.fields(references[0], 2)[0]) if references else b""

    def table_version(self, name: str, captured_at_unix_nano: int) -> int:
        """Returns the version of a national table that covers a capture, or 0 if none does."""
        versions = wire.fields(self.get(b"t/" + name.encode()) or b"", 2) if name else []
        return sum(wire.fields(version, 1)[0] <= captured_at_unix_nano for version in versions)

    def table(self, name: str, captured_at_unix_nano: int) -> Optional[dict[str, Any]]:
        """Returns the national table that covers a capture, or None if no version does."""
        number = self.table_version(name, captured_at_unix_nano)
        if not number:
            return None
        version = wire.fields(self.get(b"t/" + name.encode()) or b"", 2)[number - 1]
        return dict(wire.decode("NationalTable", bytes(wire.fields(version, 3)[0])))
