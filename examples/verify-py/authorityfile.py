"""Reads the file of trusted authorities (docs/formats.md, "The file of authorities")."""
import base64
import re
from collections.abc import Iterator
from datetime import datetime

from asn1crypto import parser

from wire import Refused, need

BEGIN = "-----BEGIN CERTIFICATE-----"
END = "-----END CERTIFICATE-----"
# "until" with letters added, with one missing or wrong, or with two swapped, and "till".
NEAR_UNTIL = r"(\w?u\w?n\w?t\w?i\w?l\w?|\w?ntil|u\w?til|un\w?il|unt\w?l|unti\w?|nutil|utnil|unitl|untli|till)"
BEGINS_WITH_UNTIL = re.compile(r"^[^\w#]*" + NEAR_UNTIL + r"($|[\s:=])")
UNTIL_BEFORE_NUMBER = re.compile(r"((^|[^\w+/])" + NEAR_UNTIL + r"|until)\W*( [a-z]+ +)?\d[\d\W]")
NUMERIC_DATE = re.compile(r"(^|[^\d.])(20\d\d[-/.]\d\d?[-/.]\d\d?|\d\d?[-/.]\d\d?[-/.]20\d\d)")
MAY_HAVE_DATE = re.compile(r"^(#|(subject|issuer|owner|dirname|uri|cps|[a-z ]+ - uri|policy) *[:=])")
PRINTED_VALIDITY = re.compile(r"^(not ?before|not ?after|valid from) *[:=].* \d\d:\d\d:\d\d(z| \S+ \d{4})$")
TRAILING_LIMIT = re.compile(r"(?i)END CERTIFICATE-----([ \t]+until|[ \t]*\r?\n[ \t]*until.*\n[ \t]*\r?\n)")


def parse(data: bytes) -> Iterator[tuple[bytes, int | None]]:
    """Yields each certificate in DER, with its limit in seconds since 1970. Raises Refused or ValueError."""
    if data.startswith((b"\x30\x81", b"\x30\x82")):
        while data:
            length = parser.peek(data)
            yield data[:length], None
            data = data[length:]
        return
    limit = None
    lines = _lines(data)
    for line in lines:
        if line == BEGIN:
            yield _block(lines), limit
            limit = None
        elif line.lower().startswith("until"):
            need(limit is None, "a certificate has two until lines")
            limit = _limit(line)
        else:
            need(line != END, "a certificate has no BEGIN line")
            need(limit is None or "-----BEGIN" not in line, "the block after an until line must begin with " + BEGIN)
            need(not _resembles_limit(line), 'line %.60a resembles a limit: write "until YYYY-MM-DD", '
                 'or a comment that begins with "#" and has no "until"' % line)
    need(limit is None, "the file of authorities ends with an until line, which belongs before a certificate")


def _lines(data: bytes) -> Iterator[str]:
    """Returns the lines that are not blank, without the white space around them."""
    if data.startswith((b"\xff\xfe", b"\xfe\xff")):
        need(not re.search(rb"(?i)until|-----BEGIN", data), "the file of authorities mixes UTF-16 and UTF-8")
        text = data.decode("utf-16")
    else:
        text = data.decode(errors="replace")
    need("\0" not in text, "the file of authorities has a NUL; save it as UTF-8")
    need(not TRAILING_LIMIT.search(text), "an until is attached to the end of a certificate; it belongs before one")
    # Files that were concatenated may have begun with a byte-order mark, or ended without a line end.
    text = text.replace("\ufeff", "").replace("E-----", "E-----\n")
    text = re.sub(r"(-----END [A-Z0-9 ]+-----)(?=-----BEGIN)", r"\1\n", text)
    return (line.strip() for line in re.split(r"[\r\n]", text) if line.strip())


def _block(lines: Iterator[str]) -> bytes:
    """Consumes the rest of a PEM block, and returns its content."""
    encoded = ""
    for line in lines:
        if line == END:
            return base64.b64decode(re.sub(r"[ \t]", "", encoded), validate=True)
        if ":" in line and not encoded:  # a header
            need(not _resembles_limit(line), "line %.60a belongs before the certificate's BEGIN line" % line)
        else:
            encoded += line
    raise Refused("a certificate has no END line")


def _limit(line: str) -> int:
    day = line.lower().removeprefix("until").removeprefix(":").strip()
    need(re.fullmatch(r"[0-9]{4}-[0-9]{2}-[0-9]{2}", day), 'line %.60a: want "until YYYY-MM-DD"' % line)
    return int(datetime.fromisoformat(day + "T00:00+00:00").timestamp())


def _resembles_limit(line: str) -> bool:
    line = re.sub(r"[^\t -~]", "", line).strip().lower()
    if PRINTED_VALIDITY.search(line):
        return False
    if BEGINS_WITH_UNTIL.search(line) or UNTIL_BEFORE_NUMBER.search(line):
        return True
    return bool(NUMERIC_DATE.search(line)) and not MAY_HAVE_DATE.search(line)
