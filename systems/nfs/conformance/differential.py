"""Sends the same random calls to three gateways in turn and to nfs-ganesha, and compares results.

Arguments: the port of the first gateway, ganesha's ports for NFS and MOUNT, its export, the number
of calls, and a seed.
"""

import collections
import itertools
import pathlib
import random
import sys

import wire
from wire import NFS, PROCEDURES, Connection, hyper, new_attributes, opaque, words

USERS = [(0, 0), (0, 0), (5001, 5001), (5001, 5001, 5002), (5002, 5002)]
NAMES = [b"a", b"b", b"c", b"d", b"e:\xff"]
MODES = [0o777, 0o777, 0o755, 0o750, 0o666, 0o644, 0o600, 0o1777, 0o555]

PROTECTS_LINKS = pathlib.Path("/proc/sys/fs/protected_hardlinks").read_text().strip() == "1"

CHANGES = {"SETATTR", "WRITE", "CREATE", "MKDIR", "SYMLINK", "MKNOD", "REMOVE", "RMDIR", "RENAME"}
CHANGES |= {"LINK", "COMMIT"}

NOT_PERMITTED, DENIED, NOT_DIRECTORY, IS_DIRECTORY, BAD_TYPE = 1, 13, 20, 21, 10007

# The share of errors for which `agree` may accept another status.
MAX_OTHER_ERRORS = 0.05


class Server:
    """One side, with its handle for each file that the test has created."""

    def __init__(self, name, connections, root):
        self.name, self.connections, self.handles = name, itertools.cycle(connections), [root]

    def call(self, procedure, parts, user):
        """Makes a call whose integer arguments stand for handles. Returns what must be equal."""
        data = b"".join(opaque(self.handles[it]) if isinstance(it, int) else it for it in parts)
        try:
            reader = next(self.connections).call(NFS, PROCEDURES.index(procedure), data, user)
        except TimeoutError:
            sys.exit(f"{self.name} has not answered {procedure} {parts!s:.200} by {user}")
        status = reader.word()
        if status != 0:
            for part in range({"GETATTR": 0, "RENAME": 2, "LINK": 2}.get(procedure, 1)):
                is_change = procedure in CHANGES and not (procedure == "LINK" and part == 0)
                (reader.wcc if is_change else reader.after)()
            result = None
        else:
            result = self.decode(procedure, reader)
        reader.end()
        return status, result

    def decode(self, procedure, reader):
        match procedure:
            case "GETATTR":
                return comparable(reader.attributes())
            case "LOOKUP":
                found = self.index(reader.opaque()), comparable(reader.after())
                reader.after()
                return found
            case "CREATE" | "MKDIR" | "SYMLINK" | "MKNOD":
                made = self.index(reader.optional(reader.opaque)), comparable(reader.after())
                reader.wcc()
                return made
            case "READDIR" | "READDIRPLUS":
                return self.listing(procedure, reader)
            case "SETATTR" | "REMOVE" | "RMDIR" | "RENAME" | "WRITE" | "COMMIT":
                for _ in range(2 if procedure == "RENAME" else 1):
                    reader.wcc()
                return reader.take({"WRITE": 16, "COMMIT": 8}.get(procedure, 0))[:-12]
        reader.after()
        match procedure:
            case "ACCESS":
                return reader.word()
            case "READLINK":
                return reader.opaque()
            case "READ":
                # A server may leave the end for the next READ to find.
                count, _, data = reader.word(), reader.word(), reader.opaque()
                return count, data
            case "LINK":
                reader.wcc()
            case _:
                reader.take({"FSSTAT": 52, "FSINFO": 48, "PATHCONF": 24}[procedure])
        return None

    def listing(self, procedure, reader):
        names, _ = [], (reader.after(), reader.take(8))
        while reader.word():
            _, name, _ = reader.hyper(), reader.opaque(), reader.hyper()
            names.append(name)
            if procedure == "READDIRPLUS":
                _ = reader.after(), reader.optional(reader.opaque)
        return sorted(names), reader.word()

    def index(self, handle):
        if handle not in self.handles:
            self.handles.append(handle)
        return self.handles.index(handle)


def comparable(attributes):
    """Returns the attributes that do not depend on the disk, with the time if a client set it."""
    kept = {it: attributes[it] for it in ("type", "mode", "links", "uid", "gid", "major", "minor")}
    if attributes["type"] != wire.DIRECTORY:
        kept["size"] = attributes["size"]
    if attributes["mtime"] >> 32 < 1000:
        kept["mtime"] = attributes["mtime"]
    return kept


def draw(rng, kinds, choices):
    """Returns one of `choices` and its arguments. `kinds` has the type of each file that exists."""

    def pick(kind=None):
        fitting = [it for it in kinds if kinds[it] == kind and rng.random() < 0.97]
        return rng.choice(fitting or list(kinds))

    def place():
        return [pick(wire.DIRECTORY), opaque(rng.choice(NAMES))]

    procedure = rng.choice(choices)
    mode = new_attributes(mode=rng.choice(MODES))
    span = [pick(wire.REGULAR), hyper(rng.choice([0, 0, 3, 100, 70_000]))]
    match procedure:
        case "SETATTR":
            name, values = rng.choice(SETTINGS)
            target = pick(wire.REGULAR) if name == "size" else pick()
            # ganesha now and then refuses even root a new group for a socket.
            if kinds[target] in (wire.SYMLINK, wire.SOCKET) or target == 0:
                return "GETATTR", [target]
            return procedure, [target, new_attributes(**{name: rng.choice(values)}), words(0)]
        case "LOOKUP" | "REMOVE" | "RMDIR":
            return procedure, place()
        case "ACCESS":
            return procedure, [pick(), words(0x3F)]
        case "READLINK":
            return procedure, [pick(wire.SYMLINK)]
        case "COMMIT" if kinds[span[0]] not in (wire.REGULAR, wire.DIRECTORY):
            # ganesha opens such a file, and at a FIFO it then waits for ever.
            return "GETATTR", span[:1]
        case "READ" | "COMMIT":
            return procedure, [*span, words(rng.choice([1, 50, 100_000]))]
        case "WRITE":
            data = rng.randbytes(rng.choice([1, 50, 5000]))
            return procedure, [*span, words(len(data), rng.randrange(3)), opaque(data)]
        case "CREATE":
            emptied = new_attributes(mode=0o644, size=0)
            return procedure, [*place(), rng.choice([words(1) + mode, words(0) + emptied])]
        case "MKDIR":
            return procedure, [*place(), mode]
        case "SYMLINK":
            return procedure, [*place(), new_attributes(mode=0o777), opaque(rng.choice(NAMES))]
        case "MKNOD":
            kind = rng.choice([wire.FIFO, wire.SOCKET, wire.CHARACTER])
            numbers = words(1, 3) if kind == wire.CHARACTER else b""
            return procedure, [*place(), words(kind), mode, numbers]
        case "RENAME":
            return procedure, [*place(), *place()]
        case "LINK":
            return procedure, [span[0], *place()]
        case "READDIR" | "READDIRPLUS":
            limits = words(8192) * (1 if procedure == "READDIR" else 2)
            return procedure, [pick(wire.DIRECTORY), bytes(16), limits]
    return procedure, [pick()]


MIX = PROCEDURES[1:] + ["SETATTR", "WRITE", "READ", "CREATE", "RENAME"] * 2
SETTINGS = [
    ("mode", MODES),
    ("uid", [0, 5001, 5002]),
    ("gid", [0, 5001, 5002]),
    ("size", [0, 7, 200, 80_000]),
    ("mtime", [(5, 123_456_789), (999, 0), "now"]),
]


def agree(procedure, ours, theirs):
    """Returns whether two results are equal, or differ only in ways that RFC 1813 leaves open."""
    statuses = ours[0], theirs[0]
    if 0 not in statuses:
        # A call with two faults may report either, and ganesha has one status for all wrong kinds.
        is_sticky = ours[0] == NOT_PERMITTED and theirs[0] in (NOT_DIRECTORY, IS_DIRECTORY)
        return ours == theirs or DENIED in statuses or is_sticky or theirs[0] == BAD_TYPE
    if procedure == "ACCESS" and statuses == (0, 0) and theirs[1] & 0x12 == 0x10:
        # It offers changes in a directory that the user cannot search, and then refuses them.
        return ours[1] == theirs[1] & 1
    return ours == theirs


def needs_root(server, procedure, parts):
    """Returns whether the result for another user depends on the kernel or on ganesha's own rules.

    It also turns an unchecked CREATE into a guarded one if the name is that of no regular file:
    ganesha would follow a symbolic link, and truncate its target.
    """
    if procedure == "CREATE" and parts[2].startswith(words(0)):
        status, found = server.call("LOOKUP", parts[:2], (0, 0))
        if status == 0 and found[1]["type"] != wire.REGULAR:
            parts[2] = words(1) + parts[2][4:]
        return status == 0
    if procedure == "RENAME":
        # Between two names of one file, ganesha checks no permission.
        source, target = (server.call("LOOKUP", it, (0, 0)) for it in (parts[:2], parts[2:]))
        return source[0] == 0 and source == target
    return procedure == "LINK" and PROTECTS_LINKS


def start(name, connections, root):
    """Returns a server whose first handle is a new directory that everybody may write."""
    server = Server(name, connections, root)
    folder = opaque(random.SystemRandom().randbytes(8).hex().encode())
    assert server.call("MKDIR", [0, folder, new_attributes(mode=0o777)], (0, 0))[0] == 0
    del server.handles[0]
    return server


def main(port, peer_port, peer_mount_port, export, calls, seed):
    gateways = [Connection(int(port) + 10 * node) for node in range(3)]
    peer_root = Connection(int(peer_mount_port)).mount(export.encode())
    sides = [
        ("synod", gateways, gateways[0].mount(b"/")),
        ("ganesha", [Connection(int(peer_port))], peer_root),
    ]
    rng, seen, differences = random.Random(int(seed)), collections.Counter(), collections.Counter()
    kinds = {}
    tolerated = 0
    for count in range(2 * int(calls)):
        # After the wanted number of calls, prefer the procedures that have not succeeded yet.
        missing = [it for it in PROCEDURES[1:] if not seen[it, 0]]
        if count >= int(calls) and not missing:
            break
        choices = MIX if count < int(calls) else [*missing, "CREATE", "MKDIR", "SYMLINK"]
        if not kinds or count % 500 == 0:
            servers, kinds = [start(*side) for side in sides], {0: wire.DIRECTORY}
            written = set()
        (procedure, parts), user = draw(rng, kinds, choices), rng.choice(USERS)
        if procedure in ("LOOKUP", "CREATE"):
            # These show the length of another file, without the unstable writes of other gateways.
            while written:
                servers[0].call("GETATTR", [written.pop()], (0, 0))
        elif procedure == "WRITE":
            written.add(parts[0])
        if needs_root(servers[0], procedure, parts):
            user = (0, 0)
        ours, theirs = (server.call(procedure, parts, user) for server in servers)
        seen[procedure, ours[0]] += 1
        tolerated += ours[0] != theirs[0]
        if not agree(procedure, ours, theirs):
            differences[procedure, ours[0], theirs[0]] += 1
            if differences[procedure, ours[0], theirs[0]] <= 2:
                files = [
                    servers[0].call("GETATTR", [it], (0, 0)) for it in parts if isinstance(it, int)
                ]
                print(f"call {count}: {procedure} {parts!s:.200} by {user} on {files}")
                print(f"  synod:   {ours!s:.300}\n  ganesha: {theirs!s:.300}")
            if procedure in CHANGES and 0 in (ours[0], theirs[0]):
                kinds = {}
        elif ours[0] == 0 and procedure in ("CREATE", "MKDIR", "SYMLINK", "MKNOD"):
            kinds[ours[1][0]] = ours[1][1]["type"]
        elif ours[0] == 0 and procedure in ("REMOVE", "RMDIR", "RENAME"):
            kinds = {
                it: kinds[it] for it in kinds if servers[0].call("GETATTR", [it], (0, 0))[0] == 0
            }
    failures = sum(count for (_, status), count in seen.items() if status)
    print(f"{count} calls, {failures} with errors, {len(seen)} pairs of procedure and status")
    assert not differences, f"the results differ: {dict(differences)}"
    print(f"{tolerated} errors have another status than in ganesha")
    assert tolerated <= MAX_OTHER_ERRORS * failures, "too many errors have another status"
    assert not missing, f"these procedures have never succeeded: {missing}"


if __name__ == "__main__":
    main(*sys.argv[1:])
