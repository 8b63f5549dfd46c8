"""Checks RFC 3161 responses against the authorities that the user trusts (docs/formats.md, "Time stamps").

Only this file needs python3-asn1crypto. Debian's python3-cryptography cannot validate certificate paths, so this file
has the basic checks of RFC 5280. It refuses chains with name or policy constraints instead of evaluating them.
"""
import hashlib
import math
import re
from collections.abc import Iterator
from datetime import datetime
from fractions import Fraction

from asn1crypto import algos, cms, parser, pem, tsp, x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa

from renewal import MAX_RESPONSE, Response
from wire import Refused, need

MAX_FILE, MAX_DEPTH = 1 << 20, 32
MAX_ISSUERS = 100  # candidates tried for one response; certificates that issue each other form very many paths
HASHES = {"sha256": hashes.SHA256(), "sha384": hashes.SHA384(), "sha512": hashes.SHA512()}
UNDERSTOOD = {"basic_constraints", "key_usage", "extended_key_usage", "subject_alt_name", "certificate_policies"}
# asn1crypto parses a field when it is first used, and raises any of these on malformed input.
MALFORMED = (ValueError, TypeError, LookupError, AttributeError, OverflowError, RecursionError, UnsupportedAlgorithm)


class Authorities:
    """A PEM file of trusted certificates. The constructor raises Refused if the file is malformed."""

    def __init__(self, data: bytes) -> None:
        need(len(data) <= MAX_FILE, "the file of authorities has more than %d bytes" % MAX_FILE)
        self._trusted: dict[bytes, x509.Certificate] = {}  # by fingerprint
        self._until: list[tuple[bytes, int]] = []  # a public key's digest, and the end that the user set for the key
        ends: list[int] = []
        items = rb"^[ \t]*(?i:until)[ \t]+(\S.*)|(-----BEGIN CERTIFICATE-----[^-]*(?:-----END CERTIFICATE-----)?)"
        try:
            for day, block in re.findall(items, data.removeprefix(b"\xef\xbb\xbf"), re.MULTILINE):
                if day:
                    ends.append(_seconds(day.decode().strip(), "%Y-%m-%d"))
                    continue
                certificate = x509.Certificate.load(pem.unarmor(block)[2], strict=True)
                need(certificate.subject.hashable is not None, "a certificate has no subject")
                self._trusted[certificate.sha256] = certificate
                self._until += [(certificate.public_key.sha256, end) for end in ends]
                ends = []
        except MALFORMED as err:
            raise Refused("malformed file of authorities: %s" % err) from None
        need(self._trusted and not ends, "the file of authorities has no certificate, or none after an until line")

    def accept(self, response: bytes, statement: bytes) -> Response:
        """Returns the date, end and authority of a response to a statement, or raises Refused."""
        need(len(response) <= MAX_RESPONSE, "a response of %d bytes, want at most %d" % (len(response), MAX_RESPONSE))
        try:
            info, signer, certificates = _open(response)
            generated, date = _times(info, statement)
            end = self._end(signer, certificates, generated)
            name = str(signer.subject.native.get("common_name") or signer.subject.human_friendly)
        except Refused:
            raise
        except MALFORMED:
            raise Refused("malformed response") from None
        need(date <= end, "the date is after the authority's end")
        return Response(date, end, "".join(c if c.isprintable() else "?" for c in name))

    def _end(self, signer: x509.Certificate, certificates: list[x509.Certificate], at: Fraction) -> int:
        pool = {c.sha256: c for c in certificates} | self._trusted
        tried = 0

        def extend(path: list[x509.Certificate]) -> Iterator[list[x509.Certificate]]:
            nonlocal tried
            yield path
            child = path[-1]
            for issuer in pool.values():
                if issuer.subject.hashable == child.issuer.hashable and all(issuer.sha256 != c.sha256 for c in path):
                    tried += 1
                    need(tried <= MAX_ISSUERS, "too many certificate paths")
                    if _signed(issuer, child["signature_algorithm"], child.signature, child["tbs_certificate"].dump()):
                        yield from extend(path + [issuer])

        paths = list(extend([signer]))
        chains = [path for path in paths if path[-1].sha256 in self._trusted and _valid(path, at)]
        need(chains, "no valid chain leads to a trusted authority")
        end = max(min(int(c.not_valid_after.timestamp()) for c in chain) for chain in chains)
        keys = {path[-1].public_key.sha256 for path in paths}  # a second chain does not lift an until line
        return min([end] + [until for key, until in self._until if key in keys])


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
    response = tsp.TimeStampResp.load(encoded, strict=True)
    need(int(response["status"]["status"]) in (0, 1), "the authority did not grant the request")
    need(response["time_stamp_token"]["content_type"].native == "signed_data", "the token is not signed data")
    token = response["time_stamp_token"]["content"]
    need(token["encap_content_info"]["content_type"].native == "tst_info", "the content is not a TSTInfo")
    content = bytes(token["encap_content_info"]["content"])
    _check_der(content)
    need(len(token["signer_infos"]) == 1, "%d signers, want 1" % len(token["signer_infos"]))
    info = token["signer_infos"][0]
    need(info["sid"].name == "issuer_and_serial_number", "the signer is not identified by issuer and serial number")
    wanted = info["sid"].chosen["issuer"].dump(), info["sid"].chosen["serial_number"].native
    certificates = [c.chosen for c in token["certificates"] if c.name == "certificate"]
    signer = next((c for c in certificates if (c.issuer.dump(), c.serial_number) == wanted), None)
    if signer is None:
        raise Refused("the token lacks the signer's certificate")
    need("extended_key_usage" in signer.critical_extensions and
         signer.extended_key_usage_value.native == ["time_stamping"], "the signer is not only for time stamps")
    _check_signer(info, signer, content)
    return tsp.TSTInfo.load(content, strict=True), signer, certificates


def _check_signer(info: cms.SignerInfo, signer: x509.Certificate, content: bytes) -> None:
    message = b"\x31" + info["signed_attrs"].dump()[1:]  # signed with the tag of a SET (RFC 5652, section 5.4)
    need(_signed(signer, info["signature_algorithm"], info["signature"].native, message,
                 info["digest_algorithm"]["algorithm"].native), "the signature does not verify")
    attributes = {a["type"].native: a["values"] for a in info["signed_attrs"]}
    need(len(attributes) == len(info["signed_attrs"]), "a signed attribute appears twice")
    need(attributes["content_type"].native == ["tst_info"], "the signed content type is not TSTInfo")
    need(attributes["message_digest"].native == [_digest(info["digest_algorithm"], content)], "the content differs")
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


def _signed(by: x509.Certificate, algorithm: algos.SignedDigestAlgorithm, signature: bytes, message: bytes,
            token_hash: str = "") -> bool:
    """Reports whether a signature verifies. token_hash is a token's digest algorithm, and empty for a certificate."""
    try:
        key, scheme = serialization.load_der_public_key(by.public_key.dump()), algorithm.signature_algo
        digest = HASHES[token_hash or algorithm.hash_algo]
        if isinstance(key, ec.EllipticCurvePublicKey) and scheme == "ecdsa":
            key.verify(signature, message, ec.ECDSA(digest))
        elif isinstance(key, rsa.RSAPublicKey) and key.key_size >= 2048:
            pss = padding.PSS(padding.MGF1(digest), digest.digest_size)
            key.verify(signature, message, {"rsassa_pkcs1v15": padding.PKCS1v15(), "rsassa_pss": pss}[scheme], digest)
        elif isinstance(key, ed25519.Ed25519PublicKey) and scheme == "ed25519" and not token_hash:
            key.verify(signature, message)
        else:
            return False
    except (InvalidSignature, UnsupportedAlgorithm, KeyError, ValueError):
        return False
    return True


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
    need(seconds >= 0 and 0 <= millis <= 999 and 0 <= micros <= 999, "the accuracy is out of range")
    return generated, math.ceil(generated + seconds + Fraction(1000 * millis + micros, 10**6))


def _valid(chain: list[x509.Certificate], at: Fraction) -> bool:
    """Reports whether a chain, which begins with the signer and whose signatures verify, is valid at a time."""
    for i, c in enumerate(chain):
        if not c.not_valid_before.timestamp() <= at <= c.not_valid_after.timestamp():
            return False
        if c.critical_extensions - UNDERSTOOD or c.name_constraints_value or c.policy_constraints_value:
            return False
        if i > 0 and not (c.ca and (c.key_usage_value is None or "key_cert_sign" in c.key_usage_value.native)):
            return False
        if c.max_path_length is not None and sum(not below.self_issued for below in chain[1:i]) > c.max_path_length:
            return False
    return True
