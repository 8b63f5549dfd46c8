"""Checks RFC 3161 responses against the authorities that the user trusts (docs/formats.md, "Time stamps").

Only this file, authorityfile.py and chains.py need python3-asn1crypto.
"""
import hashlib
import math
import re
from datetime import datetime
from fractions import Fraction

from asn1crypto import algos, cms, core, parser, tsp, x509

import authorityfile
import chains
from chains import HASHES, MALFORMED
from renewal import MAX_RESPONSE, Response
from wire import Refused, need

MAX_FILE = 1 << 20
MAX_DEPTH = 32
# A signer's scheme and hash function, by signature algorithm. Without the latter, its digest algorithm applies.
SCHEMES = {
    "rsassa_pss": ("rsassa_pss", ""),
    **dict.fromkeys(("rsassa_pkcs1v15", "sha1_rsa", "sha256_rsa", "sha384_rsa", "sha512_rsa"),
                    ("rsassa_pkcs1v15", "")),
    **dict.fromkeys(("1.2.840.10045.3.1.7", "1.3.132.0.34", "1.3.132.0.35"), ("ecdsa", "")),  # the names of curves
    **{name + "_ecdsa": ("ecdsa", name) for name in HASHES},
}


class Authorities:
    """A file of trusted certificates. The constructor raises Refused if the file is malformed."""

    def __init__(self, data: bytes) -> None:
        need(len(data) <= MAX_FILE, "the file of authorities has more than %d bytes" % MAX_FILE)
        self._listed: list[x509.Certificate] = []
        self._until: dict[bytes, int] = {}  # the end of the user's trust, by key
        try:
            for encoded, until in authorityfile.parse(data):
                certificate = x509.Certificate.load(encoded, strict=True)
                self._listed.append(certificate)
                need(chains.readable(certificate), "certificate %d is damaged or unsupported" % len(self._listed))
                if until is not None:
                    key = chains.key_id(certificate)
                    self._until[key] = min(until, self._until.get(key, until))
            chains.check_gaps(self._listed, self._until)
        except Refused:
            raise
        except MALFORMED as err:
            raise Refused("malformed file of authorities: %s" % err) from None
        need(self._listed, "the file of authorities has no certificate")

    def accept(self, response: bytes, statement: bytes) -> Response:
        """Returns the date, end and authority of a response to a statement, or raises Refused."""
        need(len(response) <= MAX_RESPONSE, "a response of %d bytes, want at most %d" % (len(response), MAX_RESPONSE))
        try:
            info, signer, certificates = _open(response)
            generated, date = _times(info, statement)
            end = self._end(signer, certificates, generated)
            name = str(dict(chains.attributes(signer.subject)).get("common_name") or signer.subject.human_friendly)
        except Refused:
            raise
        except MALFORMED:
            raise Refused("malformed response") from None
        need(date <= end, "the date is after the authority's end")
        return Response(date, end, "".join(c if c.isprintable() else "?" for c in name))

    def _end(self, signer: x509.Certificate, certificates: list[x509.Certificate], at: Fraction) -> int:
        end = chains.expiry(signer, self._listed, certificates, at)
        if not self._until:
            return end
        keys = chains.keys_above(signer, self._listed, certificates, self._until)
        return min([end] + [until for key, until in self._until.items() if key in keys])


def _seconds(text: str, layout: str) -> int:
    return int(datetime.strptime(text + "Z", layout + "%z").timestamp())


def _check_der(data: bytes, depth: int = 1) -> None:
    """Refuses deep nesting, and the indefinite or padded lengths that asn1crypto accepts."""
    while data:
        need(depth <= MAX_DEPTH, "nested more than %d deep" % MAX_DEPTH)
        kind, constructed, tag, header, content, _ = parser.parse(data)
        need(parser.emit(kind, constructed, tag, content) == header + content, "not DER")
        if constructed:
            _check_der(content, depth + 1)
        data = data[len(header) + len(content):]


def _open(encoded: bytes) -> tuple[tsp.TSTInfo, x509.Certificate, list[x509.Certificate]]:
    """Checks a response's signature, and returns the content, the signer's certificate and all certificates."""
    _check_der(encoded)
    status = tsp.PKIStatusInfo.load(core.Sequence.load(encoded).contents)  # TimeStampResp requires a token
    failures = sorted(map(str, status["fail_info"].native or []))
    need(int(status["status"]) in (0, 1), "; ".join(["the authority did not grant the request", *failures[:8]]))
    response = tsp.TimeStampResp.load(encoded, strict=True)
    need(response["time_stamp_token"]["content_type"].native == "signed_data", "the token is not signed data")
    token = response["time_stamp_token"]["content"]
    need(token["encap_content_info"]["content_type"].native == "tst_info", "the content is not a TSTInfo")
    content = bytes(token["encap_content_info"]["content"])
    _check_der(content)
    need(len(token["signer_infos"]) == 1, "%d signers, want 1" % len(token["signer_infos"]))
    info = token["signer_infos"][0]
    need(info["sid"].name == "issuer_and_serial_number", "the signer is not identified by issuer and serial number")
    wanted = info["sid"].chosen["issuer"].dump(), info["sid"].chosen["serial_number"].native
    certificates = _certificates(token["certificates"].contents)
    signer = next((c for c in certificates if (c.issuer.dump(), c.serial_number) == wanted), None)
    if signer is None:
        raise Refused("the token lacks the signer's certificate")
    need("extended_key_usage" in signer.critical_extensions and
         signer.extended_key_usage_value.native == ["time_stamping"], "the signer is not only for time stamps")
    _check_signer(info, signer, content)
    return tsp.TSTInfo.load(content, strict=True), signer, certificates


def _certificates(encoded: bytes) -> list[x509.Certificate]:
    """Returns the readable X.509 certificates in the content of a CertificateSet, without decoding other kinds."""
    found = []
    while encoded:
        length = parser.peek(encoded)
        if encoded.startswith(b"\x30"):  # a SEQUENCE
            found.append(x509.Certificate.load(encoded[:length]))
        encoded = encoded[length:]
    return [c for c in found if chains.readable(c)]


def _check_signer(info: cms.SignerInfo, signer: x509.Certificate, content: bytes) -> None:
    message = b"\x31" + info["signed_attrs"].dump()[1:]  # signed with the tag of a SET (RFC 5652, section 5.4)
    algorithm = info["signature_algorithm"]["algorithm"].native
    need(algorithm in SCHEMES, "the signature algorithm %.100s is not accepted" % algorithm)
    scheme, hash_name = SCHEMES[algorithm]
    hash_name = hash_name or info["digest_algorithm"]["algorithm"].native
    verified = chains.verify(signer, scheme, hash_name, info["signature"].native, message)
    need(verified is not None, "the signature's key, or its hash %.100s, is not accepted" % hash_name)
    need(verified, "the signature does not verify")
    attributes = {a["type"].native: a["values"] for a in info["signed_attrs"]}
    need(len(attributes) == len(info["signed_attrs"]), "a signed attribute appears twice")
    need(attributes["content_type"].native == ["tst_info"], "the signed content type is not TSTInfo")
    need(attributes["message_digest"].native == [_digest(info["digest_algorithm"], content)], "the content differs")
    if "signing_time" in attributes:
        signed_at = attributes["signing_time"][0].native
        need(signer.not_valid_before <= signed_at <= signer.not_valid_after, "the signer is not valid at signingTime")
    if "signing_certificate_v2" in attributes:
        first = attributes["signing_certificate_v2"][0]["certs"][0]
        want = _digest(first["hash_algorithm"], signer.dump())
    else:
        first, want = attributes["signing_certificate"][0]["certs"][0], signer.sha1
    need(first["cert_hash"].native == want, "the signed attributes name another certificate")


def _digest(algorithm: algos.DigestAlgorithm, data: bytes) -> bytes:
    name = algorithm["algorithm"].native
    need(name in HASHES, "the hash %s is not accepted" % name)
    return hashlib.new(name, data).digest()


def _times(info: tsp.TSTInfo, statement: bytes) -> tuple[Fraction, int]:
    """Checks a TSTInfo, and returns its genTime and its date."""
    need(int(info["version"]) == 1, "TSTInfo of version %d, want 1" % int(info["version"]))
    need(not any(extension["critical"].native for extension in info["extensions"]), "a critical extension")
    imprint = info["message_imprint"]
    need(imprint["hashed_message"].native == _digest(imprint["hash_algorithm"], statement), "another statement")
    text = info["gen_time"].contents.decode()  # a datetime would round the fraction
    need(re.fullmatch(r"[0-9]{14}(\.[0-9]+)?Z", text), "genTime is not in UTC with seconds")
    generated = _seconds(text[:14], "%Y%m%d%H%M%S") + Fraction("0" + text[14:-1])
    accuracy = info["accuracy"].native or {}
    seconds, millis, micros = (accuracy.get(unit) or 0 for unit in ("seconds", "millis", "micros"))
    need(all(0 <= part < 2**31 for part in (seconds, millis, micros)), "the accuracy is out of range")
    return generated, math.ceil(generated + seconds + Fraction(1000 * millis + micros, 10**6))
