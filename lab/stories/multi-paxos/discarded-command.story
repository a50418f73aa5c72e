# An acceptor cannot report a command that it has discarded. So it must not answer a scout that
# lacks one. Here every node discards a command as soon as it has delivered it.
nodes multi-paxos 3 auto-flush kept=0
---
n0 outputs members {n0 n1 n2}
n0 sets scout 500ms..1s
n1 outputs members {n0 n1 n2}
n1 sets scout 500ms..1s
n2 outputs members {n0 n1 n2}
n2 sets scout 500ms..1s

# n2 misses the command in slot 1.
partition n0 n1 | n2
fire n0 scout
settle
request n0 propose 3
settle
crash n0
heal
---
n0 sets scout 500ms..1s
n0 outputs term 3 has no known leader
n0 saves Promised 3
n0 waits to send n1 P1a ballot=3 decided=0
n0 waits to send n2 P1a ballot=3 decided=0
n0 waits to send n0 P1b ballot=3
n0 sends n1 P1a ballot=3 decided=0
n0 sends n2 P1a ballot=3 decided=0 (lost)
n1 outputs term 3 has no known leader
n1 sets scout 500ms..1s
n1 saves Promised 3
n1 waits to send n0 P1b ballot=3
n1 sends n0 P1b ballot=3
n0 outputs n0 leads term 3
n0 cancels scout
n0 sets heartbeat 50ms
n0 sends n1 Heartbeat ballot=3 round=1 decided=0
n0 sends n2 Heartbeat ballot=3 round=1 decided=0 (lost)
n1 outputs n0 leads term 3
n1 sets scout 500ms..1s
n1 sends n0 HeartbeatReply ballot=3 round=1
n0 sends n1 P2a ballot=3 1=3 decided=0
n0 sends n2 P2a ballot=3 1=3 decided=0 (lost)
n0 saves Accepted ballot=3 1=3 decided=0
n0 waits to send n0 P2b ballot=3 slots=1-1
n1 sets scout 500ms..1s
n1 saves Accepted ballot=3 1=3 decided=0
n1 waits to send n0 P2b ballot=3 slots=1-1
n1 sends n0 P2b ballot=3 slots=1-1
n0 outputs deliver 1: 3
n0 sends n1 Decision ballot=3 decided=1
n0 sends n2 Decision ballot=3 decided=1 (lost)
n0 saves Base 1
n1 outputs deliver 1: 3
n1 saves Base 1

# n1 does not answer the scout of n2. An empty report would make n2 take slot 1 for free.
fire n2 scout
settle
---
n2 sets scout 500ms..1s
n2 outputs term 5 has no known leader
n2 saves Promised 5
n2 waits to send n0 P1a ballot=5 decided=0
n2 waits to send n1 P1a ballot=5 decided=0
n2 waits to send n2 P1b ballot=5
n2 sends n0 P1a ballot=5 decided=0
n2 sends n1 P1a ballot=5 decided=0
n1 outputs term 5 has no known leader
n1 saves Promised 5

# n1 can lead, and n2 catches up from its state.
fire n1 scout
settle
---
n1 sets scout 500ms..1s
n1 outputs term 7 has no known leader
n1 saves Promised 7
n1 waits to send n0 P1a ballot=7 decided=1
n1 waits to send n2 P1a ballot=7 decided=1
n1 waits to send n1 P1b ballot=7
n1 sends n0 P1a ballot=7 decided=1
n1 sends n2 P1a ballot=7 decided=1
n2 outputs term 7 has no known leader
n2 sets scout 1s..2s
n2 saves Promised 7
n2 waits to send n1 P1b ballot=7
n2 sends n1 P1b ballot=7
n1 outputs n1 leads term 7
n1 cancels scout
n1 sets heartbeat 50ms
n1 sends n0 Heartbeat ballot=7 round=1 decided=1
n1 sends n2 Heartbeat ballot=7 round=1 decided=1
n2 outputs n1 leads term 7
n2 sets scout 500ms..1s
n2 sends n1 HeartbeatReply ballot=7 round=1
n2 sends n1 Fetch ballot=7 after=0
n1 sends n2 P2a ballot=7 1=3 decided=1
n2 sets scout 500ms..1s
n2 outputs deliver 1: 3
n2 saves Accepted ballot=7 1=3 decided=0
n2 waits to send n1 P2b ballot=7 slots=1-1
n2 saves Base 1
n2 sends n1 P2b ballot=7 slots=1-1
