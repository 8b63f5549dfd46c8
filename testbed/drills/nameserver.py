"""A name server on 127.0.0.1 for a drill's private network. It knows one name, whose address is 127.0.0.1.

usage: nameserver.py NAME
"""
import socket
import struct
import sys

HEADER_BYTES = 12
TYPE_A = b"\x00\x01"
NO_ERROR, NO_SUCH_NAME = 0x8180, 0x8183  # the flags of a response (RFC 1035, 4.1.1)
# The question's name, type A, class IN, a lifetime of one second, and four bytes of address.
RECORD = struct.pack("!HHHIH", 0xC000 + HEADER_BYTES, 1, 1, 1, 4) + socket.inet_aton("127.0.0.1")


def respond(query: bytes, known: bytes) -> bytes:
    name_end = query.index(0, HEADER_BYTES)
    question = query[HEADER_BYTES:name_end + 5]
    exists = query[HEADER_BYTES:name_end].lower() == known
    records = [RECORD] if exists and query.startswith(TYPE_A, name_end + 1) else []
    header = query[:2] + struct.pack("!5H", NO_ERROR if exists else NO_SUCH_NAME, 1, len(records), 0, 0)
    return header + question + b"".join(records)


def serve(name: str) -> None:
    known = b"".join(bytes([len(label)]) + label for label in name.encode().split(b"."))
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.1", 53))
        while True:
            query, client = server.recvfrom(512)
            server.sendto(respond(query, known), client)


if __name__ == "__main__":
    serve(sys.argv[1])
