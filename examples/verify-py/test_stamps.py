#!/usr/bin/python3
"""Tests time stamps made by `openssl ts -reply`, and case files that are repacked, damaged or oversized."""
import base64
import contextlib
import io
import json
import struct
import subprocess
import sys
import tempfile
import time
import unittest
import zipfile
import zlib
from pathlib import Path

from asn1crypto import cms, parser, tsp

import casefile
import tlog
from authorities import Authorities
from renewal import Renewal, Response
from wire import Refused

HERE = Path(__file__).resolve().parent
RECEIPTS = HERE.parent.parent / "core" / "testdata" / "receipts"
BUNDLE = (RECEIPTS / "measurement.bundle").read_bytes()
CERTIFICATE = (RECEIPTS / "measurement.receipt").read_bytes().split(b"\n\n", 1)[1]
EC, DAY = "ec -pkeyopt ec_paramgen_curve:P-256", 86400
CA, TSA = "basicConstraints=critical,CA:TRUE", "extendedKeyUsage=critical,timeStamping"
PASSED_LIMIT = b"until 2001-01-01\n"


def line(word: bytes, *fields: bytes) -> bytes:
    return b" ".join([word, *map(base64.b64encode, fields)]) + b"\n"


def statement(*earlier: bytes) -> bytes:
    root = tlog.tree_hash([tlog.leaf_hash(stamp) for stamp in earlier])
    return b"lacre/timestamp/v1\n" + line(b"earlier %d" % len(earlier), root) + CERTIFICATE


def renewal_file(*stamps: bytes) -> bytes:
    return b"lacre/renewal/v1\n" + line(b"certificate", CERTIFICATE) + b"covers\n".join(stamps)


def pack(entries: dict[str, bytes], method: int = zipfile.ZIP_DEFLATED) -> bytes:
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w", method) as archive:
        for name, content in entries.items():
            archive.writestr(name, content)
    return out.getvalue()


def flip(data: bytes, bit: int) -> bytes:
    return data[:bit // 8] + bytes([data[bit // 8] ^ 1 << bit % 8]) + data[bit // 8 + 1:]


class Stamps(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.folder / "req.cnf").write_text("[req]\ndistinguished_name=dn\n[dn]\n")
        self.root = self.issue("root", "", CA)
        self.middle = self.issue("middle", "root", CA, days=10)
        self.signer = self.issue("tsa", "middle", TSA)

    def openssl(self, command: str, data: bytes = b"") -> bytes:
        done = subprocess.run(["openssl", *command.split()], cwd=self.folder, input=data, capture_output=True)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def issue(self, name: str, issuer: str, extension: str, key: str = EC, days: int = 30) -> bytes:
        by = f"-CA {issuer}.pem -CAkey {issuer}.key" if issuer else ""
        self.openssl(f"req -config req.cnf -x509 -newkey {key} -nodes -keyout {name}.key -out {name}.pem "
                     f"-subj /CN={name} -days {days} -addext {extension} {by}")
        return (self.folder / f"{name}.pem").read_bytes()

    def reply(self, text: bytes = statement(), imprint: str = "sha256", **settings: str) -> bytes:
        """Stamps text now. Issue all certificates first, because one from a later second is not yet valid."""
        settings = {"serial": "serial", "default_policy": "1.2.3", "digests": imprint, "signer_digest": "sha256",
                    "ess_cert_id_alg": "sha256", **settings}
        (self.folder / "ts.cnf").write_text("[ts]\n" + "".join(f"{k}={v}\n" for k, v in settings.items()))
        self.openssl(f"ts -query -cert -{imprint} -out query", text)
        return self.openssl("ts -reply -config ts.cnf -section ts -queryfile query -signer tsa.pem -inkey tsa.key "
                            "-chain middle.pem")

    def accept(self, response: bytes, trusted: bytes = b"") -> Response:
        return Authorities(trusted or self.root).accept(response, statement())

    def refused(self, why: str, response: bytes, trusted: bytes = b"") -> None:
        self.assertRaisesRegex(Refused, why, self.accept, response, trusted)

    def test_algorithms(self) -> None:
        for key in (EC, "rsa:2048"):
            self.issue("tsa", "middle", TSA, key)
            for digest, ess in (("sha256", "sha1"), ("sha384", "sha256"), ("sha512", "sha512")):
                response = self.reply(imprint=digest, signer_digest=digest, ess_cert_id_alg=ess)
                self.assertEqual(self.accept(response).authority, "tsa")
        self.refused("sha1", self.reply(imprint="sha1"))
        self.refused("signature", self.reply(signer_digest="sha1"))
        self.issue("tsa", "middle", TSA, "rsa:1024")
        self.refused("signature", self.reply())

    def test_pss(self) -> None:
        self.issue("tsa", "middle", TSA, "rsa:2048")

        def with_salt(length: int) -> bytes:  # `openssl ts` cannot sign with PSS
            response = tsp.TimeStampResp.load(self.reply())
            info = response["time_stamp_token"]["content"]["signer_infos"][0]
            digest = {"algorithm": "sha256"}
            info["signature_algorithm"] = {"algorithm": "rsassa_pss", "parameters": {
                "hash_algorithm": digest, "mask_gen_algorithm": {"algorithm": "mgf1", "parameters": digest},
                "salt_length": length}}
            command = f"dgst -sha256 -sign tsa.key -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:{length}"
            info["signature"] = self.openssl(command, info["signed_attrs"].untag().dump())
            return bytes(response.dump())

        self.accept(with_salt(32))
        self.refused("signature", with_salt(20))

    def test_date_is_rounded_up(self) -> None:
        response = self.reply(accuracy="secs:60,microsecs:1")
        info = tsp.TimeStampResp.load(response).native["time_stamp_token"]["content"]["encap_content_info"]["content"]
        self.assertEqual(self.accept(response).date, info["gen_time"].timestamp() + 61)
        before = time.time()
        self.assertGreaterEqual(self.accept(self.reply(clock_precision_digits="6")).date, before)
        self.refused("accuracy", self.reply(accuracy="secs:-60"))

    def test_end(self) -> None:
        other = self.issue("other", "", CA)
        response, soon = self.reply(), (int(time.time()) // DAY + 2) * DAY
        self.assertAlmostEqual(self.accept(response).end, time.time() + 10 * DAY, delta=DAY)
        self.assertAlmostEqual(self.accept(response, self.root + self.signer).end, time.time() + 30 * DAY, delta=DAY)
        until = time.strftime("until %Y-%m-%d\r\n", time.gmtime(soon)).encode()
        whole = self.root + self.middle + self.signer
        for trusted in (self.root, whole, self.middle + self.root, self.root + self.root):
            self.assertEqual(self.accept(response, b"A comment\n" + until + trusted).end, soon)
        self.assertGreater(self.accept(response, until + other + self.root).end, soon)
        self.refused("after the authority's end", response, b"until 2001-01-01\n" + self.root)
        for malformed in (b"", b"until 2001-13-01\n" + self.root, self.root + until, self.root[:-40],
                          b"Until March 2001\n" + self.root, self.root * 9999):
            self.assertRaises(Refused, Authorities, malformed)

    def outcome(self, file: bytes, response: bytes) -> str:
        try:
            authorities = Authorities(file)
        except Refused:
            return "refused"
        try:
            authorities.accept(response, statement())
        except Refused as err:
            return "limited" if "authority's end" in str(err) else "untrusted"
        return "trusted"

    def test_files_of_authorities(self) -> None:
        cases = json.loads((HERE.parent.parent / "audit" / "timestamp" / "testdata" / "files.json").read_text())
        own = self.root.decode().strip()
        other = self.issue("other", "", CA).decode().strip()
        response = self.reply()
        body = own.split("-----")[2].strip()
        for want, templates in cases.items():
            for template in templates:
                file = template.replace("<own>", own).replace("<other>", other).replace("<body>", body)
                for saved in (file.encode(), file.replace("\n", "\r\n").encode("utf-8-sig"), file.encode("utf-16")):
                    self.assertEqual(self.outcome(saved, response), want, ascii(template))
        der = self.openssl("x509 -outform DER", self.root)
        for saved in (der, self.openssl("x509 -text -subject -dates -fingerprint", self.root)):
            self.assertEqual(self.outcome(saved, response), "trusted")
        wide = (own + "\n").encode("utf-16")
        for mixed in (wide + PASSED_LIMIT + b"\n", PASSED_LIMIT + wide, der + PASSED_LIMIT, PASSED_LIMIT + der):
            self.assertEqual(self.outcome(mixed, response), "refused")

    def test_no_slip_lifts_a_limit(self) -> None:
        response = self.reply()
        limit = PASSED_LIMIT.decode()
        for i in range(len(limit)):
            for slip in ["", *'xL #:=-_/"\t\n\r\x00\x1b\u00a0\u200b\u0456\u2028\ufeff']:
                for changed in (limit[:i] + slip + limit[i:], limit[:i] + slip + limit[i + 1:]):
                    outcome = self.outcome(changed.encode() + self.root, response)
                    self.assertNotEqual(outcome, "trusted", ascii(changed))

    def test_no_other_path_lifts_a_limit(self) -> None:
        other = self.issue("other", "", CA)
        certify = f"req -config req.cnf -x509 -addext {CA} "
        cross = certify + "-key middle.key -subj /CN=middle -CA other.pem -CAkey other.key"
        crossed = self.openssl(cross)
        crossed_sha1 = self.openssl(cross + " -sha1")
        renamed = self.openssl(certify + "-key root.key -subj /CN=renamed")
        namesake = self.issue("root", "", CA)
        response = self.reply()
        for file in (crossed + self.root, other + crossed + self.root, other + crossed_sha1, renamed + self.middle):
            self.assertEqual(self.outcome(PASSED_LIMIT + file, response), "limited")
        self.assertEqual(self.outcome(PASSED_LIMIT + self.root + self.signer, response), "refused")
        self.accept(response, PASSED_LIMIT + other + b"until 9999-12-31\n" + self.signer)
        self.accept(response, PASSED_LIMIT + namesake + self.root)

    def test_keys_reserved_for_pss(self) -> None:
        root = self.issue("root", "", CA, "rsa-pss")
        for salt, want in (("digest", "trusted"), ("20", "untrusted")):
            middle = self.issue("middle", "root", f"{CA} -sigopt rsa_pss_saltlen:{salt}")
            self.issue("tsa", "middle", TSA)
            self.assertEqual(self.outcome(root, self.reply()), want)
            self.assertEqual(self.outcome(PASSED_LIMIT + root + middle, self.reply()), "limited")

    def test_unsigned_additions_are_skipped(self) -> None:
        response = tsp.TimeStampResp.load(self.reply())
        token = response["time_stamp_token"]["content"]
        other_kind = b"\xa1\x06\x06\x02\x2a\x03\x05\x00"
        unreadable = b"\x30\x03\x02\x01\x01"
        token["certificates"] = cms.CertificateSet(contents=other_kind + unreadable + token["certificates"].contents)
        token["crls"] = cms.RevocationInfoChoices(contents=other_kind)
        self.accept(response.dump())

    def test_attributes_are_verified_as_received(self) -> None:
        self.issue("tsa", "middle", TSA, "rsa:2048")  # its signatures have a constant length
        response = self.reply()
        info = tsp.TimeStampResp.load(response)["time_stamp_token"]["content"]["signer_infos"][0]
        attributes = [attribute.dump() for attribute in info["signed_attrs"]]
        unsorted = b"".join(reversed(attributes))
        response = response.replace(b"".join(attributes), unsorted)
        self.refused("signature", response)
        signature = self.openssl("dgst -sha256 -sign tsa.key", parser.emit(0, 1, 17, unsorted))
        self.accept(response.replace(info["signature"].native, signature))

    def test_refusal_names_the_failure(self) -> None:
        self.refused("bad_alg", self.reply(digests="sha512"))

    def test_extensions_of_issuers(self) -> None:
        required = "policyConstraints=critical,requireExplicitPolicy:0"
        for want, *extensions in (
                ("trusted", "extendedKeyUsage=timeStamping"),
                ("untrusted", "extendedKeyUsage=OCSPSigning"),
                ("trusted", "1.3.6.1.5.5.7.1.3=critical,DER:3000"),
                ("untrusted", required),
                ("trusted", required, "certificatePolicies=1.2.3"),
                ("trusted", required, "certificatePolicies=2.5.29.32.0"),
                ("untrusted", required, "certificatePolicies=1.2.4"),
                ("trusted", required, "certificatePolicies=1.2.4", "policyMappings=1.2.4:1.2.3"),
                ("untrusted", required, "certificatePolicies=1.2.3", "policyMappings=1.2.3:1.2.4")):
            self.issue("middle", "root", " -addext ".join([CA, *extensions]))
            self.issue("tsa", "middle", TSA + " -addext certificatePolicies=1.2.3")
            self.assertEqual(self.outcome(self.root, self.reply()), want, extensions)

    def test_invalid_chains(self) -> None:
        namesake = self.issue("root", "", CA)  # the same name with another key
        self.refused("no valid chain", self.reply(), namesake)
        for root, middle in ((CA + ",pathlen:0", CA), (CA, "basicConstraints=CA:FALSE"),
                             (CA, CA + " -addext keyUsage=cRLSign"), (CA, CA + " -addext 1.2.3=critical,DER:0500"),
                             (CA, CA + " -addext nameConstraints=permitted;DNS:example.org")):
            trusted = self.issue("root", "", root)
            self.issue("middle", "root", middle)
            self.issue("tsa", "middle", TSA)
            self.refused("no valid chain", self.reply(), trusted)

    def test_damaged_response(self) -> None:
        response = self.reply()
        want = self.accept(response)
        self.refused("another statement", self.reply(b"other"))
        self.refused("at most 32768", response + bytes(32768))
        self.refused("nested", b"".join(bytes([0x30, 2 * i]) for i in range(32, -1, -1)))
        self.refused("not DER", b"\x30\x80" + response[4:] + bytes(2))
        self.refused("malformed", response + b"\x05\x00")
        for bit in range(0, 8 * len(response), 23):
            with contextlib.suppress(Refused):  # no signature covers some fields
                self.assertEqual(self.accept(flip(response, bit)), want)

    def test_expired_response_needs_a_later_stamp_in_time(self) -> None:
        first = line(b"stamp", statement(), self.reply())  # ends in 10 days
        self.issue("tsa", "root", TSA)  # ends in 30 days
        for delay, today, want in ((5, 20, 0), (15, 20, 15), (5, 40, None)):
            second = line(b"stamp", statement(first), self.reply(statement(first), accuracy=f"secs:{delay * DAY}"))
            renewed = Renewal(renewal_file(first, second))
            renewed.date_stamps(Authorities(self.root).accept, time.time() + today * DAY)
            dated = renewed.existed_by(renewed.certificate, 0)
            self.assertEqual(round((dated.date - time.time()) / DAY) if dated else None, want)
        Renewal(b"\xef\xbb\xbf\n" + renewal_file(first, second).replace(b"\n", b" \r\n\t") + b"\n")
        uncovered = line(b"stamp", statement(), self.reply())
        for stamps in ((second, first), (uncovered, second), (first, b""), (first + second,), (b"proof 2 2\n",)):
            self.assertRaises(Refused, Renewal, renewal_file(*stamps))

    def test_command_line(self) -> None:
        def run(code: int, *arguments: str) -> str:
            command = [sys.executable, "-B", "-X", "importtime", str(HERE / "verify.py"), "--strict=false",
                       *arguments]
            done = subprocess.run(command + ["--trust", str(RECEIPTS / "trust.bundle")], cwd=self.folder,
                                  capture_output=True, text=True)
            self.assertEqual(done.returncode, code, done.stderr)
            self.assertEqual("asn1crypto" in done.stderr, "--authorities" in arguments)
            return done.stdout

        files = {"bundle": BUNDLE, "bundle.renewal": renewal_file(line(b"stamp", statement(), self.reply()))}
        for name, content in {**files, "case.zip": pack(files), "cut.zip": pack(files)[:-30]}.items():
            (self.folder / name).write_bytes(content)
        for name in ("bundle", "case.zip"):
            out = run(0, name, "--authorities", "root.pem")
            self.assertRegex(out, r"This record existed by \S+Z, according to tsa\.")
            self.assertEqual("report in the case file is not checked" in out, name == "case.zip")
        self.assertNotIn("existed by", run(0, "case.zip"))
        self.assertIn("retirements file is ignored", run(0, "case.zip", "--retirements", "root.pem"))
        self.assertEqual(run(2, "cut.zip") + run(3, "case.zip", "--authorities", "bundle"), "")


class CaseFiles(unittest.TestCase):
    def test_repacked(self) -> None:
        for folder in ("", "case/", "a\\b\\", "bundle/", "ação/"):
            for method in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
                entries = {folder or "empty/": b"", folder + "bundle.renewal": b"r", folder + "bundle": BUNDLE,
                           "__MACOSX/._bundle": b"x", "other/bundle.standing": b"s", folder + "trust.bundle": b"t"}
                self.assertEqual(casefile.unpack(pack(entries, method)), (BUNDLE, b"", b"", b"r", b"", True, b""))

    def test_names_without_the_utf8_flag(self) -> None:
        for encoding in ("cp850", "utf-8"):
            folder = "ação".encode(encoding)
            placeholder = "X" * len(folder)
            data = pack({placeholder + "/bundle": b"b", "ação/bundle.renewal": b"r"})
            self.assertEqual(casefile.unpack(data.replace(placeholder.encode(), folder)).renewal, b"r")

    def test_ambiguous_names(self) -> None:
        for names in ("Bundle", "bundle a/bundle", "bundle BUNDLE", "bundle a/b a\\b"):
            self.assertRaises(Refused, casefile.unpack, pack(dict.fromkeys(names.split(), b"x")))

    def test_bounds(self) -> None:
        full = {"bundle": b"x", **{str(i): b"" for i in range(63)}}
        casefile.unpack(pack(full))
        self.assertRaisesRegex(Refused, "65 entries", casefile.unpack, pack({**full, "more": b""}))
        large = {"bundle": b"x", "report.html": bytes(33554432)}
        casefile.unpack(pack(large))
        self.assertRaisesRegex(Refused, "more than", casefile.unpack, pack(large, zipfile.ZIP_STORED))
        for name, bound in (("bundle", 10485760), ("bundle.standing", 10485760), ("bundle.register", 1048600),
                            ("bundle.renewal", 16777216), ("module.wasm", 65536)):
            casefile.unpack(pack({"bundle": b"x", name: bytes(bound)}))
            self.assertRaisesRegex(Refused, "at most", casefile.unpack, pack({"bundle": b"x", name: bytes(bound + 1)}))

    def test_damaged(self) -> None:
        content = b"content" * 9
        data = pack({"bundle": content})
        self.assertRaisesRegex(Refused, "not stored", casefile.unpack, pack({"bundle": content}, zipfile.ZIP_BZIP2))
        directory, understated = data.rindex(b"PK\x01\x02"), bytearray(data)
        self.assertRaisesRegex(Refused, "encrypted", casefile.unpack, flip(data, 8 * (directory + 8)))
        struct.pack_into("<I", understated, directory + 16, zlib.crc32(content[:7]))
        struct.pack_into("<I", understated, directory + 24, 7)
        self.assertRaises(Refused, casefile.unpack, bytes(understated))
        for size in range(len(data)):
            self.assertRaises(Refused, casefile.unpack, data[:size])
        for bit in range(8 * len(data)):
            with contextlib.suppress(Refused):  # no checksum covers some fields
                self.assertEqual(casefile.unpack(flip(data, bit)).main, content)


if __name__ == "__main__":
    unittest.main()
