"""Checks the certificates of time-stamping authorities (docs/formats.md, "Time stamps").

Debian's python3-cryptography cannot validate certificate paths, so this file has the checks of RFC 5280. It refuses
chains with name constraints instead of evaluating them.
"""
from collections.abc import Container, Iterator
from fractions import Fraction

from asn1crypto import core, keys, x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa

from wire import need

MAX_ISSUERS = 100  # candidates tried for one response; certificates that issue each other form very many paths
HASHES = {"sha256": hashes.SHA256(), "sha384": hashes.SHA384(), "sha512": hashes.SHA512()}
CURVES = {"secp224r1", "secp256r1", "secp384r1", "secp521r1"}
QC_STATEMENTS = "1.3.6.1.5.5.7.1.3"
UNDERSTOOD = {"basic_constraints", "key_usage", "extended_key_usage", "subject_alt_name", "crl_distribution_points",
              "certificate_policies", "policy_constraints", "policy_mappings", "inhibit_any_policy", QC_STATEMENTS}
ANY_POLICY = "any_policy"
# asn1crypto parses a field when it is first used, and raises any of these on malformed input.
MALFORMED = (ValueError, TypeError, LookupError, AttributeError, OverflowError, RecursionError, UnsupportedAlgorithm)


def readable(c: x509.Certificate) -> bool:
    """Reports whether a certificate is well formed, and any elliptic curve in it is supported."""
    try:
        key_info = c.public_key
        if _key_label(c) == "ec" and (key_info.curve[1] not in CURVES or key_info["public_key"].native[0] != 4):
            return False
        if _key_label(c) == "rsa" and not c.public_key["algorithm"].dump().endswith(b"\x05\x00"):  # NULL (RFC 3279)
            return False
        attributes(c.subject)  # raises if the name is malformed
        attributes(c.issuer)
        return bool(key_id(c) and c.serial_number >= 0)
    except MALFORMED:
        return False


def _key_label(c: x509.Certificate) -> str:
    # c.public_key.algorithm raises KeyError for a label that asn1crypto does not know.
    return str(keys.PublicKeyAlgorithm.load(c.public_key.contents)["algorithm"].native)


def key_id(c: x509.Certificate) -> bytes:
    """Identifies a certificate's key. An RSA key can have either of two labels."""
    if _key_label(c) in ("rsa", "rsassa_pss"):
        return b"%x" % c.public_key["public_key"].parsed["modulus"].native
    return bytes(c.public_key.dump())


def attributes(name: x509.Name) -> list[tuple[str, str]]:
    """Returns the types and values in a name. Unlike name.native, it allows any kind of string for any type."""
    found = []
    for part in name.chosen:
        for pair in part:
            kind = x509.NameType.load(pair.contents)
            value = core.load(pair.contents[len(kind.dump()):])
            found.append((kind.native, str(value.native)))
    return found


def _fold(name: x509.Name) -> str:
    """Returns the attributes of a name in lower case and without white space."""
    return "".join("".join(map("=".join, attributes(name))).lower().split())


def verify(by: x509.Certificate, scheme: str, hash_name: str, signature: bytes, message: bytes) -> bool | None:
    """Reports whether a signature verifies. Returns None if its algorithm or the key is not accepted."""
    label = _key_label(by)
    if hash_name not in HASHES or scheme not in ("ecdsa", "ed25519", "rsassa_pkcs1v15", "rsassa_pss"):
        return None
    if label not in ("ec", "ed25519", "rsa") and not label == scheme == "rsassa_pss":
        return None
    digest = HASHES[hash_name]
    try:
        encoded = by.public_key["public_key"].parsed if label == "rsassa_pss" else by.public_key
        key = serialization.load_der_public_key(encoded.dump())
        if isinstance(key, rsa.RSAPublicKey) and key.key_size < 2048:
            return None
        if isinstance(key, rsa.RSAPublicKey) and scheme == "rsassa_pss":
            key.verify(signature, message, padding.PSS(padding.MGF1(digest), digest.digest_size), digest)
        elif isinstance(key, rsa.RSAPublicKey) and scheme == "rsassa_pkcs1v15":
            key.verify(signature, message, padding.PKCS1v15(), digest)
        elif isinstance(key, ec.EllipticCurvePublicKey) and scheme == "ecdsa":
            key.verify(signature, message, ec.ECDSA(digest))
        elif isinstance(key, ed25519.Ed25519PublicKey) and scheme == "ed25519":
            key.verify(signature, message)
        else:
            return False
    except InvalidSignature:
        return False
    except MALFORMED:
        return None
    return True


def _issued(issuer: x509.Certificate, child: x509.Certificate) -> bool | None:
    """Reports whether the key of issuer signed child. Returns None if that cannot be checked."""
    try:
        if child.signature_algo == "rsassa_pss":
            parameters = child["signature_algorithm"]["parameters"].native
            mask_hash = parameters["mask_gen_algorithm"]["parameters"]["algorithm"]
            if mask_hash != child.hash_algo or parameters["salt_length"] != HASHES[mask_hash].digest_size:
                return None
        return verify(issuer, child.signature_algo, child.hash_algo, child.signature, child["tbs_certificate"].dump())
    except MALFORMED:
        return None


def check_gaps(listed: list[x509.Certificate], limited: Container[bytes]) -> None:
    """Refuses a file if a certificate without a limit could descend from a limited CA through an unlisted one."""
    if not any(key_id(c) in limited and (c.ca or _is_version_1(c)) for c in listed):
        return
    for number, child in enumerate(listed, 1):
        candidates = (c for c in listed if _names_issuer(c, child) or key_id(c) in limited)
        need(key_id(child) in limited or any(_may_have_issued(c, child) for c in candidates),
             "certificate %d could escape a limit; list its issuer, or give it its own until line" % number)


def _is_version_1(c: x509.Certificate) -> bool:
    return bool(c["tbs_certificate"]["version"].native == "v1")


def _names_issuer(issuer: x509.Certificate, child: x509.Certificate) -> bool:
    return _fold(issuer.subject) == _fold(child.issuer)


def _may_have_issued(issuer: x509.Certificate, child: x509.Certificate) -> bool:
    issued = _issued(issuer, child)
    return _names_issuer(issuer, child) if issued is None else issued


def keys_above(signer: x509.Certificate, listed: list[x509.Certificate], included: list[x509.Certificate],
               limited: Container[bytes]) -> set[bytes]:
    """Returns the signer's key and all keys above it, through certificates in the file or the token, valid or not."""
    remaining = dict(enumerate(listed + included))
    reached = [signer]
    tried = 0
    for child in reached:  # the list grows
        for i, other in list(remaining.items()):
            same_key = key_id(other) == key_id(child)
            named = _names_issuer(other, child)
            if not (same_key or named or key_id(other) in limited):  # a limited key is tried under any name
                continue
            if i >= len(listed):
                tried += 1
            need(tried <= MAX_ISSUERS, "too many certificate paths")
            if same_key or _may_have_issued(other, child):
                reached.append(remaining.pop(i))
    return {key_id(c) for c in reached}


def expiry(signer: x509.Certificate, listed: list[x509.Certificate], included: list[x509.Certificate],
           at: Fraction) -> int:
    """Returns the latest expiry of the chains from signer to a listed certificate that are valid at a time."""
    trusted = {c.sha256 for c in listed}
    pool = {c.sha256: c for c in included + listed}
    tried = 0

    def extend(path: list[x509.Certificate]) -> Iterator[list[x509.Certificate]]:
        nonlocal tried
        child = path[-1]
        if child.sha256 in trusted:
            yield path
            return
        for issuer in pool.values():
            if issuer.subject.dump() == child.issuer.dump() and all(issuer.sha256 != c.sha256 for c in path):
                tried += 1
                need(tried <= MAX_ISSUERS, "too many certificate paths")
                if _issued(issuer, child):
                    yield from extend(path + [issuer])

    chains = [chain for chain in extend([signer]) if _valid(chain, at) and _policies_valid(chain)]
    need(chains, "no valid chain leads to a trusted authority")
    return max(min(int(c.not_valid_after.timestamp()) for c in chain) for chain in chains)


def _valid(chain: list[x509.Certificate], at: Fraction) -> bool:
    """Reports whether a chain, which begins with the signer and whose signatures verify, is valid at a time."""
    for i, c in enumerate(chain):
        if not c.not_valid_before.timestamp() <= at <= c.not_valid_after.timestamp():
            return False
        if c.critical_extensions - UNDERSTOOD or c.name_constraints_value:
            return False
        usages = c.extended_key_usage_value
        if usages and {"time_stamping", "any_extended_key_usage"}.isdisjoint(usages.native):
            return False
        is_ca = c.ca or (c is chain[-1] and _is_version_1(c))
        if i > 0 and not (is_ca and (c.key_usage_value is None or "key_cert_sign" in c.key_usage_value.native)):
            return False
        if c.max_path_length is not None and i - 1 > c.max_path_length:
            return False
    return True


def _policies_valid(chain: list[x509.Certificate]) -> bool:
    """Reports whether a chain has a policy, if it requires one (RFC 5280, section 6.1).

    Every policy is acceptable, so the policies that the tree's deepest level expects can replace the tree.
    """
    expected = {ANY_POLICY}
    # The number of certificates that may follow before each constraint applies.
    left = dict.fromkeys(("require_explicit_policy", "inhibit_policy_mapping", "inhibit_any_policy"), len(chain))
    for c in reversed(chain[:-1]):
        is_signer = c is chain[0]
        counts = is_signer or c.subject.dump() != c.issuer.dump()
        policies = {p["policy_identifier"].native for p in c.certificate_policies_value or []}
        valid = {p for p in policies - {ANY_POLICY} if p in expected or ANY_POLICY in expected}
        if ANY_POLICY in policies and (left["inhibit_any_policy"] > 0 or not counts):
            valid |= expected
        mappings = [] if is_signer else [tuple(m.native.values()) for m in c.policy_mappings_value or []]
        if any(ANY_POLICY in mapping for mapping in mappings):
            return False
        expected = valid - {source for source, _ in mappings}
        if left["inhibit_policy_mapping"] > 0:
            expected |= {target for source, target in mappings if source in valid or ANY_POLICY in valid}
        constraints = dict(c.policy_constraints_value.native) if c.policy_constraints_value else {}
        if c.inhibit_any_policy_value is not None:
            constraints["inhibit_any_policy"] = c.inhibit_any_policy_value.native
        for name in left:
            if counts:
                left[name] -= 1
            if constraints.get(name) is not None:
                left[name] = min(left[name], constraints[name])
    return bool(expected) or left["require_explicit_policy"] > 0
