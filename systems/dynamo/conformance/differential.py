"""Sends the same random commands to Synod and to Redis, and compares the replies.

Usage: differential.py PROGRAM FIRST_PORT REDIS_SERVER COMMANDS SEED [--leaderless | --fields]

Each command goes to a random node, in RESP2 or RESP3. Some have a wrong, missing or extra word.
The consistent mode must also publish the same keyspace notifications. `--fields` compares its
commands for fields that expire, and needs Redis 8.8. Redis gets no command that a leaderless
node has refused, so a refusal that has had an effect causes a difference.
"""

import difflib
import itertools
import random
import re
import socket
import sys
from typing import Any

from servers import HOST, cluster, real_redis

# In a template, `<x>` is a word of WORDS, `[a]` is optional, and `(a|b)` is a choice.
TEMPLATES = """
set <s> <v> [(nx|xx)] [get] [(keepttl|exat <t>|pxat <t>000)]; get <s>; getdel <s>; getset <s> <v>
getex <s> [(persist|exat <t>|pxat <t>000)]; setnx <s> <v>; append <s> <v>; strlen <s>
setrange <s> <i> <v>; getrange <s> <i> <i>; substr <s> <i> <i>; mget <s> <s> [<s>]
mset <s> <v> [<s> <v>]; msetnx <s> <v> [<s> <v>]; incr <s>; decr <s>; incrby <s> <n>
decrby <s> <n>; set fraction <f>; incrbyfloat fraction <f>
lcs <s> <s> [len] [idx] [minmatchlen <i>] [withmatchlen]
setbit <s> <b> (0|1); getbit <s> <b>; bitcount <s> [<i> <i> [(bit|byte)]]
bitpos <s> (0|1) [<i> [<i> [(bit|byte)]]]; bitop (and|or|xor|not) <s> <s> [<s>]
bitfield <s> [overflow (wrap|sat|fail)] (set|incrby) <w> <b> <i> [get <w> #<b>]
bitfield_ro <s> get <w> <b>
hset <h> <m> <v> [<m> <v>]; hmset <h> <m> <v>; hsetnx <h> <m> <v>; hget <h> <m>; hlen <h>
hmget <h> <m> <m>; hdel <h> <m> [<m>]; hexists <h> <m>; hstrlen <h> <m>; hkeys <h>; hvals <h>
hgetall <h>; hincrby <h> <m> <n>; hincrbyfloat <h> fraction <f>; hrandfield <h> 1000 [withvalues]
hscan <h> 0 [match <p>] count 1000
sadd <e> <m> <m> [<m>]; sadd <e> <m>; srem <e> <m> [<m>]; scard <e>; sismember <e> <m>
smismember <e> <m> <m>; smembers <e>; spop <e> (0|1000); srandmember <e> (0|1000)
smove <e> <e> <m>; (sunion|sinter|sdiff) <e> [<e> [<e>]]; sintercard 2 <e> <e> [limit <i>]
(sunionstore|sinterstore|sdiffstore) <e> <e> [<e>]; sscan <e> 0 [match <p>] count 1000
(lpush|rpush) <l> <m> <m> [<m>]; (lpush|rpush|lpushx|rpushx) <l> <m>; (lpop|rpop) <l> [<i>]
llen <l>; lindex <l> <i>; lrange <l> <i> <i>; lrange <l> 0 -1; lset <l> <i> <m>; ltrim <l> <i> <i>
linsert <l> (before|after) <m> <m>; lrem <l> <i> <m>; rpoplpush <l> <l>
lpos <l> <m> [rank <i>] [count <i>] [maxlen <i>]; lmove <l> <l> (left|right) (left|right)
lmpop 2 <l> <l> (left|right) [count <i>]; (blpop|brpop) <l> [<l>] 0.001; brpoplpush <l> <l> 0.001
blmove <l> <l> (left|right) (left|right) 0.001; blmpop 0.001 1 <l> (left|right) [count <i>]
zadd <z> <d> <m> <d> <m> [<d> <m>]; zadd <z> [(nx|xx)] [(gt|lt)] [ch] [incr] <d> <m>; zcard <z>
zincrby <z> <d> <m>; zrem <z> <m> [<m>]; zscore <z> <m>; zmscore <z> <m> <m>
(zrank|zrevrank) <z> <m>; zcount <z> <r> <r>; (zrange|zrevrange) <z> <i> <i> [withscores]
zrange <z> 0 -1 [rev] withscores; zrange <z> <r> <r> byscore [rev] [limit <i> <i>] [withscores]
(zrangebyscore|zrevrangebyscore) <z> <r> <r> [withscores] [limit <i> <i>]
zremrangebyrank <z> <i> <i>; zremrangebyscore <z> <r> <r>; (zpopmin|zpopmax) <z> [<i>]
zmpop 2 <z> <z> (min|max) [count <i>]; (bzpopmin|bzpopmax) <z> [<z>] 0.001
bzmpop 0.001 1 <z> (min|max) [count <i>]; zrandmember <z> 1000 [withscores]
(zunion|zinter) 2 <z> (<z>|<e>) [weights <u> <u>] [aggregate (sum|min|max)] [withscores]
(zunionstore|zinterstore) <z> 2 <z> (<z>|<e>) [weights <u> <u>] [aggregate (sum|min|max)]
zdiff 2 <z> <z> [withscores]; zdiffstore <z> 2 <z> <e>; zintercard 2 <z> <z> [limit <i>]
zrangestore <z> <z> (<i> <i>|<r> <r> byscore [limit <i> <i>]) [rev]
zadd names 0 <m> 0 <m>; (zlexcount|zremrangebylex) names <x> <x>
zrangestore <z> names <x> <x> bylex
(zrangebylex|zrevrangebylex) names <x> <x> [limit <i> <i>]; zrange names <x> <x> bylex [rev]
(del|unlink) <k> [<k>]; (exists|touch) <k> [<k>]; type <k>; (rename|renamenx) <k> <k>
copy <k> <k> [db (0|1)] [replace]; move <k> (0|1); persist <k>; (expiretime|pexpiretime) <k>
expireat <k> <t> [(nx|xx|gt|lt)]; pexpireat <k> <t>500 [(xx|gt|lt)]; (expire|pexpire) <k> -1
(sort|sort_ro) (<l>|<e>|<z>) [alpha] [desc] [limit <i> <i>] [get s*] [get h1->*] [get #]
sort <l> by (s*|h*->a|nothing) [desc] [store <l>]; keys <p>; select (0|0|0|1); ping [<v>]; echo <v>
pfadd <y> [<m> <v> [<m>]]; pfcount <y> [<y>]; pfmerge <y> [<y> [<y>]]; del <y>
geoadd map [(nx|xx)] [ch] <G> <G> <m>; geoadd map <G> <G> <m>; (geopos|geohash) map <m> [<m>]
geodist map <m> <m> [(m|km|ft|mi)]; georadiusbymember map <m> <R> km [withdist] [withcoord]
geosearch map (frommember <m>|fromlonlat <G> <G>) (byradius <R>|bybox <R> <R>) km [withhash]
georadius map <G> <G> <R> mi store found; geosearchstore found map frommember <m> byradius <R> km
geohash found a b c d e 1 2 3
"""

# Only the consistent mode has these.
CONSISTENT_TEMPLATES = """
watch <k> [<k>]; watch <k>; watch <k>; unwatch; swapdb (0|1) (0|1)
xadd <q> [nomkstream] [(maxlen [=] <i>|minid <a>)] (<a>|<a>|7-*|9-*) <m> <v> [<m> <v>]
xadd <q> 9-* <m> <v>; xadd <q> 9-* <m> <v>; xlen <q>; xdel <q> <a> [<a>]; del <q>; copy <q> <q>
xtrim <q> (maxlen <i>|minid = <a>|maxlen ~ (0|400) [limit (0|900)]); type <q>
(xrange|xrevrange) <q> <o> <o> [count <i>]; xsetid <q> <a> [entriesadded <i>] [maxdeletedid <a>]
xread [count <i>] [block 1] streams (<q> <j>|<q> <q> <j> <j>); xack <q> <g> <a> [<a>]
xgroup create <q> <g> (0|$|<a>) [mkstream] [entriesread <i>]; xgroup destroy <q> <g>
xgroup setid <q> <g> (0|$|<a>) [entriesread <i>]; xgroup create <q> <g> 0 mkstream
xgroup (createconsumer|delconsumer) <q> <g> <c>; xreadgroup group <g> <c> count 2 streams <q> >
xreadgroup group <g> <c> [count <i>] [block 1] [noack] streams (<q> (>|<j>)|<q> <q> > (>|0))
xpending <q> <g> [[idle (0|900000)] <o> <o> <i> [<c>]]; xinfo (groups <q>|consumers <q> <g>)
xclaim <q> <g> <c> (0|900000) <a> [<a>] [retrycount <i>] [force] [justid] [lastid <a>]
xautoclaim <q> <g> <c> (0|900000) <o> [count <i>] [justid]; xinfo stream <q> [full [count <i>]]
"""

# Only the consistent mode and Redis 8 have these. A time is in the past or beyond the run.
FIELD_TEMPLATES = """
hexpireat <h> (<t>|<t>|1) [(nx|xx|gt|lt)] fields 2 <m> <m>; hpexpireat <h> <t>500 fields 1 <m>
(hexpire|hpexpire) <h> 0 [(nx|xx|gt|lt)] fields 1 <m>; hgetdel <h> fields 2 <m> <m>
(hexpiretime|hpexpiretime) <h> fields 3 <m> <m> <m>; hpersist <h> fields 2 <m> <m>
hgetex <h> [(persist|exat <t>|pxat <t>000|px 0)] fields 2 <m> <m>
hsetex <h> [(fnx|fxx)] [(keepttl|exat <t>|pxat <t>000|pxat 1)] fields 2 <m> <v> <m> <v>
hsetex <h> fields 3 <m> <v> <m> <v> <m> <v> exat <t>
"""

# The older commands that meet such fields.
HASH_TEMPLATES = """
hset <h> <m> <v>; hsetnx <h> <m> <v>; hdel <h> <m>; hincrby <h> <m> 1; hgetall <h>; watch <h>
set s1 a; rename <h> <h>; copy <h> <h> replace; expireat <h> <t>; persist <h>; expiretime <h>
"""

WORDS = {
    "s": "s1 s2 s3",
    "h": "h1 h2",
    "e": "e1 e2 e3",
    "l": "l1 l2",
    "z": "z1 z2 z3",
    "k": "s1 s2 h1 e1 e2 l1 l2 z1 z2",
    "m": "a b c d e 1 2 3 10 -7",
    "v": "a hello yellow 0 1 17 -4 007 9223372036854775807 \0\xff",
    "i": "0 0 1 1 2 3 5 40 -1 -1 -2 -3 -40",
    "n": "0 1 -3 100 9223372036854775807 -9223372036854775808",
    "f": "1 -2 0.5 1.25 -0.125 3e2",
    "d": "1 1 2 3 -1 0.1 2.5 1e20 1.5e-7 inf -inf",
    "u": "1 2 0.5 3",
    "r": "-inf +inf -inf +inf 0 1 2 3 (1 (2 0.1 (inf",
    "x": "- + - + [a [c (a (d [1 (2",
    "t": "4000000000 4000000001 4100000000",
    "b": "0 1 7 8 13 30",
    "w": "i8 u8 i5 u3 i64 u63 i1",
    "G": "0 0.001 13.36 13.4 -38.1 52.5 179.9",
    "R": "0 1 20 500 3000",
    "y": "y1 y2 y3",
    "q": "q1 q1 q2",
    "g": "g1 g1 g2",
    "c": "ann bob",
    "a": "0 1 2-1 7 7-1 9 9-0 9-1 9-2 9-3 9-5",
    "j": "0 0 7 9-1 $",
    "o": "- - + + 7 9 (9-0 9-2 (9-4",
    "p": "* ? [a-c]* *1 [^s]? \\a *[12]",
}

SHOWN_LINES = 40

MISTAKES = ["", "x", "1.5", "-1", "0", "nx", "limit", "count"]

# A changed word could make these block for ever, choose at random, or use an undefined order.
FRAGILE = re.compile(r"b[lrz].*|.*rand.*|spop|.scan|sort.*|select|x.*claim|geo(search|radius).*")

# Redis defines no order for the items of these replies.
UNORDERED = re.compile(
    r"hkeys|hvals|hgetall|.*rand.*|.scan|smembers|spop|sunion|sinter|sdiff|keys|geo(search|radius.*)"
)


class Connection:
    """A client that keeps the type of each value in a reply."""

    def __init__(self, port: int, version: int) -> None:
        self.socket = socket.create_connection((HOST, port), timeout=30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")
        self.call([["hello", str(version)]])

    def call(self, commands: list[list[str]]) -> list[Any]:
        """Sends commands as a pipeline, and returns their replies."""
        text = ""
        for words in commands:
            text += f"*{len(words)}\r\n" + "".join(f"${len(w)}\r\n{w}\r\n" for w in words)
        self.socket.sendall(text.encode("latin-1"))
        return [self.read() for _ in commands]

    def read(self) -> Any:
        """Returns the type and the content of the next value."""
        line = self.input.readline().decode("latin-1")
        kind, text = line[0], line[1:-2]
        if kind == "$" and text != "-1":
            return kind, self.input.read(int(text) + 2)[:-2]
        if kind in "*~%" and text != "-1":
            return kind, [self.read() for _ in range(int(text) * (2 if kind == "%" else 1))]
        return kind, text


def draw(template: str, rng: random.Random) -> list[str]:
    """Returns a random command of a template."""
    count = 1
    while count:
        template, count = re.subn(
            r"\[([^][()]*)\]|\(([^][()]*)\)",
            lambda it: rng.choice([it[1], ""] if it[2] is None else it[2].split("|")),
            template,
        )

    def word(match: re.Match[str]) -> str:
        is_other_type = match[1] in "shelzq" and rng.random() < 0.04
        return rng.choice(WORDS["k" if is_other_type else match[1]].split())

    words = re.sub(r"<(.)>", word, template).split()
    is_fragile = FRAGILE.fullmatch(words[0]) or "names" in words or "block" in words
    if rng.random() < 0.1 and not is_fragile:
        at = rng.randint(1, len(words))
        words[at : at + rng.randint(0, 1)] = rng.sample(MISTAKES, rng.randint(0, 1))
    return words


def without_times(reply: Any) -> Any:
    """Returns a description of a stream without its times, and the size of Redis' tree."""
    kind, items = reply
    if not isinstance(items, list):
        return reply
    items = [without_times(it) for it in items]
    for at, (_, name) in enumerate(items):
        if name in (b"idle", b"seen-time", b"radix-tree-keys", b"radix-tree-nodes"):
            items[at + 1] = ":", "any"
        # Redis 7.0 miscounts these after XDEL, XTRIM and ENTRIESREAD. Later versions do not.
        if name in (b"entries-read", b"lag"):
            items[at + 1] = ":", "any"
    # A pending entry ends with the time and the number of its deliveries.
    if kind == "*" and len(items) in (3, 4) and items[-2][0] == items[-1][0] == ":":
        items[-2] = ":", "any"
    return kind, items


def normalise(words: list[str], reply: Any) -> Any:
    """Returns a reply without the order that Redis leaves open."""
    if words[0] in ("xinfo", "xpending"):
        return without_times(reply)
    kind, items = reply
    # SORT BY a constant keeps the order of its key, which may be a set.
    is_unordered = UNORDERED.fullmatch(words[0]) or (words[0] == "sort" and "nothing" in words)
    if not is_unordered or not isinstance(items, list):
        return reply
    if words[0].endswith("scan"):
        return items[0], normalise(["hgetall" if words[0] == "hscan" else "keys"], items[1])
    is_flat = bool(items) and items[0][0] == "$"
    if is_flat and (words[0] == "hgetall" or words[-1].startswith("with")):
        items = list(zip(items[::2], items[1::2]))
    return kind, sorted(items)


def is_refusal(reply: Any) -> bool:
    """Returns whether a leaderless node has refused a command that it cannot run correctly."""
    return bool(reply[0] == "-" and "A leaderless cluster" in reply[1])


def compare(ports: list[int], reference: int, text: str, count: int, rng: random.Random) -> int:
    """Returns the number of replies that differ, for commands of the templates in a text."""
    templates = [it for it in re.split(r"[;\n]", text) if it]
    pairs = [(Connection(p, v), Connection(reference, v)) for p in ports for v in (2, 3)]
    differences, accepted = 0, set()
    while count > 0 and differences < 20:
        commands = [draw(rng.choice(templates), rng) for _ in range(rng.choice([1, 1, 3]))]
        count -= len(commands)
        # WATCH is not queued, so EXEC has no reply for it.
        is_transaction = rng.random() < 0.1 and all(words[0] != "watch" for words in commands)
        sent = [["multi"], *commands, ["exec"]] if is_transaction else commands
        results = []
        ours, theirs = rng.choice(pairs)
        our_replies = ours.call(sent)
        if is_transaction and any(map(is_refusal, our_replies)):
            continue
        if not is_transaction:
            commands = sent = [it for it, reply in zip(sent, our_replies) if not is_refusal(reply)]
            our_replies = [it for it in our_replies if not is_refusal(it)]
        for replies in (our_replies, theirs.call(sent)):
            if is_transaction and isinstance(replies[-1][1], list):
                replies = replies[-1][1]
            elif is_transaction:
                results.append(replies)
                continue
            accepted |= {words[0] for words, reply in zip(commands, replies) if reply[0] != "-"}
            results.append([normalise(*it) for it in zip(commands, replies)])
        if results[0] != results[1]:
            print(f"{sent}\n  Synod: {results[0]}\n  Redis: {results[1]}")
            differences += 1
            for connection in pairs[0]:
                connection.call([["flushall"]])
    print(f"{len(accepted)} different commands have succeeded")
    return differences


def listen(port: int) -> Connection:
    """Switches notifications on, and returns a subscriber to all channels."""
    subscriber = Connection(port, 2)
    subscriber.call([["config", "set", "notify-keyspace-events", "AnKE"], ["psubscribe", "*"]])
    return subscriber


def notifications(port: int, subscriber: Connection) -> list[str]:
    """Returns the channel and the content of each message that a subscriber has got so far."""
    Connection(port, 2).call([["publish", "end", ""]])
    messages = []
    while (message := subscriber.read()[1])[2][1] != b"end":
        messages.append(f"{message[2][1]} {message[3][1]}")
    return messages


def compare_notifications(subscribers: dict[int, Connection]) -> int:
    """Returns 1 if the subscribers at the ports of Synod and Redis have got different messages."""
    ours, theirs = (notifications(*it) for it in subscribers.items())
    lines = difflib.unified_diff(ours, theirs, "Synod", "Redis", lineterm="")
    print(*itertools.islice(lines, SHOWN_LINES), f"{len(ours)} notifications", sep="\n")
    return int(ours != theirs or not ours)


def main() -> None:
    program, port, server, count, seed, *flags = sys.argv[1:]
    is_consistent = flags != ["--leaderless"]
    templates = TEMPLATES + CONSISTENT_TEMPLATES if is_consistent else TEMPLATES
    if flags == ["--fields"]:
        templates = FIELD_TEMPLATES + HASH_TEMPLATES
        flags = []
    with (
        cluster(program, int(port), *flags) as ports,
        real_redis(server, int(port) + 30) as reference,
    ):
        subscribers = {it: listen(it) for it in (ports[-1], reference)} if is_consistent else {}
        differences = compare(ports, reference, templates, int(count), random.Random(seed))
        if subscribers:
            differences += compare_notifications(subscribers)
    print(f"{count} commands with the seed {seed}: {differences} differences")
    sys.exit(differences > 0)


if __name__ == "__main__":
    main()
