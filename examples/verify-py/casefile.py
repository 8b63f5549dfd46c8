"""Reads a receipt or bundle with its companion files, from a folder or a ZIP (docs/formats.md, "Case files")."""
import io
import os
import zipfile
import zlib
from typing import NamedTuple

import register
import renewal
from wire import Refused, need

MAX_ARCHIVE, MAX_ENTRIES, MAX_BUNDLE, MAX_MODULE = 32 << 20, 64, 10 << 20, 65536
MAX_REGISTER = len(register.MAGIC) + register.MAX_PROOF
MAX_TABLE = len(register.TABLE_MAGIC) + register.MAX_PROOF


class Unusable(Refused):
    """A case file is damaged, ambiguous or too large, so no verdict is given."""


class Files(NamedTuple):
    """The unverified evidence of one measurement. An absent file is empty."""
    main: bytes
    standing: bytes
    register: bytes
    renewal: bytes
    module: bytes = b""
    is_case: bool = False
    table: bytes = b""


def read(path: str, bound: int) -> bytes:
    """Returns at most bound + 1 bytes of a file, which is enough for a parser to refuse an oversized one."""
    with open(path, "rb") as file:
        return file.read(bound + 1)


def load(path: str) -> Files:
    def companion(name: str, bound: int) -> bytes:
        return read(name, bound) if os.path.exists(name) else b""

    data = read(path, MAX_ARCHIVE)
    if data.startswith(b"PK\x03\x04"):
        return unpack(data)
    base = path.removesuffix(".standing")
    return Files(data, companion(path + ".standing", MAX_BUNDLE), companion(base + ".register", MAX_REGISTER),
                 companion(base + ".renewal", renewal.MAX_FILE), table=companion(base + ".table", MAX_TABLE))


def unpack(data: bytes) -> Files:
    """Returns the contents of a case file, or raises Unusable. It writes nothing to disk."""
    try:
        need(len(data) <= MAX_ARCHIVE, "more than %d bytes" % MAX_ARCHIVE)
        with zipfile.ZipFile(io.BytesIO(data)) as archive:
            return _contents(archive)
    except (zipfile.BadZipFile, zlib.error, EOFError, NotImplementedError, OverflowError, ValueError) as err:
        raise Unusable("cannot read the case file: %s" % (str(err) or "an entry ends early")) from None


def _name(info: zipfile.ZipInfo) -> str:
    """Returns an entry's name, decoded as UTF-8 if that is possible and otherwise as CP850."""
    stored = info.orig_filename.encode("utf-8" if info.flag_bits & 0x800 else "cp437")  # undoes zipfile's decoding
    try:
        return stored.decode("utf-8")
    except UnicodeDecodeError:
        return stored.decode("cp850")


def _contents(archive: zipfile.ZipFile) -> Files:
    count = len(archive.infolist())
    need(count <= MAX_ENTRIES, "%d entries, want at most %d" % (count, MAX_ENTRIES))
    entries = {_name(info).replace("\\", "/"): info for info in archive.infolist()}
    need(len({name.lower() for name in entries}) == count, "two names differ at most in case")
    folders = [name.removesuffix("bundle") for name in entries if name.split("/")[-1] == "bundle"]
    need(len(folders) == 1, "%d entries are named bundle, want 1" % len(folders))

    def entry(name: str, bound: int) -> bytes:
        info = entries.get(folders[0] + name)
        if info is None:
            return b""
        need(not info.flag_bits & 1, name + " is encrypted")
        need(info.compress_type in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED), name + " is not stored or deflated")
        size = info.file_size
        need(size <= bound, "%s has %d bytes, want at most %d" % (name, size, bound))
        info.file_size += 1  # otherwise zipfile truncates an entry that is longer than declared
        with archive.open(info) as file:
            content = file.read(size + 1)
        need(len(content) == size, name + " does not have its declared size")
        return content

    return Files(entry("bundle", MAX_BUNDLE), entry("bundle.standing", MAX_BUNDLE),
                 entry("bundle.register", MAX_REGISTER), entry("bundle.renewal", renewal.MAX_FILE),
                 entry("module.wasm", MAX_MODULE), is_case=True, table=entry("bundle.table", MAX_TABLE))
