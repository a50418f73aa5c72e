"""A client of NFSv3 that shares no code with the gateway. It follows RFC 1813 and RFC 5531."""

import random
import socket
import struct

NFS, MOUNT = 100003, 100005
PROCEDURES = [
    *("NULL", "GETATTR", "SETATTR", "LOOKUP", "ACCESS", "READLINK", "READ", "WRITE", "CREATE"),
    *("MKDIR", "SYMLINK", "MKNOD", "REMOVE", "RMDIR", "RENAME", "LINK", "READDIR", "READDIRPLUS"),
    *("FSSTAT", "FSINFO", "PATHCONF", "COMMIT"),
]
REGULAR, DIRECTORY, BLOCK, CHARACTER, SYMLINK, SOCKET, FIFO = range(1, 8)


def words(*numbers):
    return struct.pack(f">{len(numbers)}I", *numbers)


def hyper(number):
    return struct.pack(">Q", number)


def opaque(data):
    return words(len(data)) + data + bytes(-len(data) % 4)


def new_attributes(mode=None, uid=None, gid=None, size=None, mtime=None):
    """Encodes a sattr3. The time is a pair, or "now"."""
    ids = b"".join(words(0) if it is None else words(1, it) for it in (mode, uid, gid))
    time = words(0) if mtime is None else words(1) if mtime == "now" else words(2, *mtime)
    return ids + (words(0) if size is None else words(1) + hyper(size)) + time + time


class Reader:
    """Decodes a result."""

    def __init__(self, data):
        self.data, self.at = data, 0

    def take(self, length):
        assert self.at + length <= len(self.data), "the result is too short"
        self.at += length
        return self.data[self.at - length : self.at]

    def word(self):
        return int.from_bytes(self.take(4), "big")

    def hyper(self):
        return int.from_bytes(self.take(8), "big")

    def opaque(self):
        length = self.word()
        return self.take(length + -length % 4)[:length]

    def optional(self, read):
        return read() if self.word() else None

    def attributes(self):
        names = ["type", "mode", "links", "uid", "gid", "size", "used", "major", "minor"]
        names += ["fsid", "id", "atime", "mtime", "ctime"]
        return dict(zip(names, struct.unpack(">5I2Q2I5Q", self.take(84)), strict=True))

    def after(self):
        return self.optional(self.attributes)

    def wcc(self):
        self.optional(lambda: self.take(24))
        return self.after()

    def end(self):
        assert self.at == len(self.data), "the result is too long"


class Connection:
    """A connection with one call at a time."""

    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.file = self.socket.makefile("rb")
        self.xid = random.SystemRandom().getrandbits(31)

    def call(self, program, procedure, arguments, user=(0, 0)):
        """Returns a reader of the result. The user is a uid, a gid, and further gids."""
        self.xid += 1
        uid, gid, *gids = user
        credential = opaque(words(0) + opaque(b"test") + words(uid, gid, len(gids), *gids))
        call = words(self.xid, 0, 2, program, 3, procedure, 1) + credential + words(0, 0)
        self.socket.sendall(words(1 << 31 | len(call + arguments)) + call + arguments)
        record, mark = b"", 0
        while not mark >> 31:
            (mark,) = struct.unpack(">I", self.file.read(4))
            record += self.file.read(mark & ~(1 << 31))
        reader = Reader(record)
        assert reader.take(24) == words(self.xid, 1, 0, 0, 0, 0), "the call is not accepted"
        return reader

    def mount(self, path):
        reader = self.call(MOUNT, 1, opaque(path))
        assert reader.word() == 0, f"cannot mount {path}"
        return reader.opaque()
