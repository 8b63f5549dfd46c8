"""Finds the national table that applies to a result (docs/formats.md, "Table files", "The tolerance")."""
from typing import Any, NamedTuple, Optional

import register
from wire import Refused, need

Table = dict[str, Any]


class Tables(NamedTuple):
    """What a measurement's files prove about national tables."""
    certified: Optional[str]  # the ID that the claim's parameters name: empty for no table, None if unknown
    corrected: Optional[str]  # the same for the right parameters
    in_force: dict[Optional[str], Optional[Table]]  # by ID; None if it is proven that no version covers the capture
    ever_named: bool  # some statement on the meter names a table

    def needed(self) -> str:
        """Returns the ID for which a table file is needed, or an empty text."""
        if self.corrected == self.certified or self.corrected in self.in_force:
            return ""
        return self.corrected or ""

    def read(self, data: bytes, last: Optional[dict[str, Any]], captured_at_unix_nano: int) -> None:
        """Adds the needed table from a table file, or raises Refused. last is the header of the last block."""
        need(data.startswith(register.TABLE_MAGIC), "it does not begin with %r" % register.TABLE_MAGIC.decode())
        proof = data.removeprefix(register.TABLE_MAGIC)
        need(len(proof) <= register.MAX_PROOF, "its proof has more than %d bytes" % register.MAX_PROOF)
        if last is None:
            raise Refused("the bundle lacks the header of the checkpoint's last block")
        name = self.needed()
        self.in_force[name] = register.Register(last["writes"], proof).table(name, captured_at_unix_nano)
