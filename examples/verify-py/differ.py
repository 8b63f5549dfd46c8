#!/usr/bin/python3
"""Runs this verifier and the Go one on damaged receipts and bundles. All verdicts, including each step's, must agree.

usage: differ.py JUDGE [--all] [--seed N] [--count N]

JUDGE is the program of judge.go. --all flips every bit of the receipt and of the bundle; without it a seeded sample of
--count bits of each. Exchanged, missing and repeated items of a bundle, and cut and lengthened files, are always all tried.
--seed defaults to LACRE_SEED, or else to a random number.
Prints what was compared; exit code 1 and the differences when there are any.
"""
import argparse
import os
import random
import struct
import subprocess
import sys

import casefile
import tlog
import verify
import wire

RECEIPTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "core", "testdata", "receipts")
ITEMS = ("endorsement_set", "registration", "approval", "config", "parameters")


def flipped(data, bit):
    out = bytearray(data)
    out[bit // 8] ^= 1 << bit % 8
    return bytes(out)


def bits(name, data, chosen):
    for bit in chosen:
        yield "%s, bit %d" % (name, bit), flipped(data, bit)


def lengths(name, data, count, rng):
    for cut in sorted(rng.sample(range(len(data)), min(count, len(data)))):
        yield "%s, cut to %d bytes" % (name, cut), data[:cut]
    for end in (b"\n", b"\0", b"x", data):
        yield "%s and %d bytes" % (name, len(end)), data + end


def exchanged(bundle):
    """Bundles in canonical form with one item swapped, missing, duplicated or altered in one field."""
    def of(**changes):
        return wire.encode("Bundle", {**bundle, **changes})

    items = {name: bundle[name] for name in ITEMS}
    items.update(("node %d" % i, item) for i, item in enumerate(bundle["nodes"]))
    for name in ITEMS:
        yield "no " + name, of(**{name: None})
        for other, item in items.items():
            yield "%s is %s" % (name, other), of(**{name: item})
            yield "%s with the proof of %s" % (name, other), of(**{name: {**bundle[name], "proof": item["proof"]}})
        for index in (0, bundle[name]["index"] ^ 1, 2**63, 2**64 - 1):
            yield "%s at %d" % (name, index), of(**{name: {**bundle[name], "index": index}})
        for proof in ([], bundle[name]["proof"][1:], bundle[name]["proof"] + [bytes(32)], [b""] + bundle[name]["proof"]):
            yield "%s with %d hashes" % (name, len(proof)), of(**{name: {**bundle[name], "proof": proof}})
    nodes = bundle["nodes"]
    for name, changed in (("no nodes", []), ("nodes in another order", nodes[::-1]), ("a node less", nodes[1:]),
                          ("a node more", nodes + nodes[:1]), ("65 nodes", (nodes * 65)[:65]), ("one node twice", [nodes[0]] * 2)):
        yield name, of(nodes=changed)
    for name, item in items.items():
        yield name + " as a rollover", of(rollovers=[item])
    for field in ("raw_vector", "module"):
        yield "no " + field, of(**{field: b""})
        yield "another " + field, of(**{field: bundle[field] + b"\0"})
    yield "neither raw vector nor module", of(raw_vector=b"", module=b"")
    yield "version 2", of(version=2)
    yield "no receipt", of(receipt=b"")
    receipt = bundle["receipt"]
    for bit in range(0, 8 * len(receipt), 97):
        yield "bit %d of the receipt inside" % bit, of(receipt=flipped(receipt, bit))


def since(bundle):
    """Bundles that lack, repeat, exchange or alter an item of the part standing."""
    def of(**changes):
        return wire.encode("Bundle", {**bundle, "standing": {**bundle["standing"], **changes}})

    others = {name: bundle[name] for name in ITEMS if bundle[name]}
    for field, items in bundle["standing"].items():
        yield "no %s" % field, of(**{field: []})
        yield "%s in another order" % field, of(**{field: items[::-1]})
        for i, item in enumerate(items):
            yield "%s without number %d" % (field, i), of(**{field: items[:i] + items[i + 1:]})
            yield "%s with number %d twice" % (field, i), of(**{field: items[:i + 1] + items[i:]})
            yield "%s number %d elsewhere" % (field, i), of(**{field: items[:i] + [{**item, "index": item["index"] + 1}] + items[i + 1:]})
            for name, other in others.items():
                yield "%s number %d is %s" % (field, i, name), of(**{field: items[:i] + [other] + items[i + 1:]})
    for name in ITEMS:
        yield "no %s, with standing" % name, wire.encode("Bundle", {**bundle, name: None})
    yield "version 1 with standing", wire.encode("Bundle", {**bundle, "version": 1})


def judge(pipe, data):
    pipe.stdin.write(struct.pack(">I", len(data)) + data)
    pipe.stdin.flush()
    return pipe.stdout.readline().decode().split()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("judge")
    parser.add_argument("--all", action="store_true")
    parser.add_argument("--seed", type=int, default=os.environ.get("LACRE_SEED") or random.randrange(1 << 32))
    parser.add_argument("--count", type=int, default=400)
    given = parser.parse_args()
    print("seed %d" % given.seed)
    rng = random.Random(given.seed)
    def changed(name, data):
        chosen = range(8 * len(data))
        yield name, data
        yield from bits(name, data, chosen if given.all else sorted(rng.sample(chosen, given.count)))
        yield from lengths(name, data, len(data) if given.all else given.count // 4, rng)

    receipt, bundle, standing, corrected = (verify.read(os.path.join(RECEIPTS, name)) for name in (
        "measurement.receipt", "measurement.bundle", "standing.bundle", "corrections.bundle"))
    cases = [*changed("receipt", receipt), *changed("bundle", bundle), *changed("bundle with standing", standing)]
    cases += [*exchanged(wire.decode("Bundle", bundle)), *since(wire.decode("Bundle", standing))]
    count = {}
    found = compare(given.judge, "trust.bundle", cases, count)
    cases = [*changed("bundle with corrections", corrected), *since(wire.decode("Bundle", corrected))]
    found += compare(given.judge, "corrections.trust", cases, count)
    proven = verify.read(os.path.join(RECEIPTS, "register.bundle"))
    cases = [("bundle with a register proof", proven), *since(wire.decode("Bundle", proven))]
    found += compare(given.judge, "register.trust", cases, count, "register.bundle")
    for number in (1, 2, 3):
        resealed = verify.read(os.path.join(RECEIPTS, "resealed-%d.bundle" % number))
        cases = [("bundle of a re-sealed meter", resealed), *since(wire.decode("Bundle", resealed))]
        found += compare(given.judge, "resealed.trust", cases, count)
    print("%d inputs: %s; %d differences" % (sum(count.values()), ", ".join("%d %s" % (n, v) for v, n in sorted(count.items())), found))
    return 1 if found or set(count) != set(verify.EXIT) else 0


def compare(program, trust_file, cases, count, proof_of=None):
    """Runs both verifiers on each case, counts the verdicts, and returns the number of differences. proof_of names the
    bundle whose register file is used."""
    trust_file, found = os.path.join(RECEIPTS, trust_file), 0
    trust = tlog.TrustBundle(verify.read(trust_file))
    command, proof = [program, trust_file], b""
    if proof_of:
        command.append(os.path.join(RECEIPTS, proof_of + ".register"))
        proof = verify.register_proof(casefile.load(os.path.join(RECEIPTS, proof_of)))
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as pipe:
        for name, data in cases:
            report = verify.Verifier(data, trust, proof).run()
            here = [report["verdict"]] + [s["verdict"] for s in report["steps"]]
            there = judge(pipe, data)
            count[here[0]] = count.get(here[0], 0) + 1
            if here != there:
                found += 1
                print("%s: here %s (%s), there %s" % (name, here, report["conclusion"], there))
        pipe.stdin.close()
    return found


if __name__ == "__main__":
    sys.exit(main())
