# A node that cannot lead must not keep others from leading. n2 misses a command that is too heavy
# for the report to a scout.
nodes multi-paxos 3 auto-flush report_weight=1

partition n0 n1 | n2
fire n0 scout
settle
request n0 propose 3
settle
crash n0
heal
---
n0 outputs members {n0 n1 n2}
n0 sets scout 500ms..1s
n1 outputs members {n0 n1 n2}
n1 sets scout 500ms..1s
n2 outputs members {n0 n1 n2}
n2 sets scout 500ms..1s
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
n1 outputs deliver 1: 3

# The scouts of n2 get no report, but n1 enters their ballots.
fire n2 scout
fire n2 scout
settle
---
n2 sets scout 500ms..1s
n2 outputs term 5 has no known leader
n2 saves Promised 5
n2 waits to send n0 P1a ballot=5 decided=0
n2 waits to send n1 P1a ballot=5 decided=0
n2 waits to send n2 P1b ballot=5
n2 sets scout 500ms..1s
n2 outputs term 8 has no known leader
n2 saves Promised 8
n2 waits to send n0 P1a ballot=8 decided=0
n2 waits to send n1 P1a ballot=8 decided=0
n2 waits to send n2 P1b ballot=8
n2 sends n0 P1a ballot=5 decided=0
n2 sends n1 P1a ballot=5 decided=0
n1 outputs term 5 has no known leader
n1 saves Promised 5
n2 sends n0 P1a ballot=8 decided=0
n2 sends n1 P1a ballot=8 decided=0
n1 outputs term 8 has no known leader
n1 saves Promised 8

# So the next scout of n1 is higher. Otherwise n2 would preempt it, and again whenever the timer of
# n2 fires between two scouts of n1.
fire n1 scout
settle
---
n1 sets scout 1s..2s
n1 outputs term 10 has no known leader
n1 saves Promised 10
n1 waits to send n0 P1a ballot=10 decided=1
n1 waits to send n2 P1a ballot=10 decided=1
n1 waits to send n1 P1b ballot=10
n1 sends n0 P1a ballot=10 decided=1
n1 sends n2 P1a ballot=10 decided=1
n2 outputs term 10 has no known leader
n2 sets scout 2s..4s
n2 saves Promised 10
n2 waits to send n1 P1b ballot=10
n2 sends n1 P1b ballot=10
n1 outputs n1 leads term 10
n1 cancels scout
n1 sets heartbeat 50ms
n1 sends n0 Heartbeat ballot=10 round=1 decided=1
n1 sends n2 Heartbeat ballot=10 round=1 decided=1
n2 outputs n1 leads term 10
n2 sets scout 500ms..1s
n2 sends n1 HeartbeatReply ballot=10 round=1
n2 sends n1 Fetch ballot=10 after=0
n1 sends n2 P2a ballot=10 1=3 decided=1
n2 sets scout 500ms..1s
n2 outputs deliver 1: 3
n2 saves Accepted ballot=10 1=3 decided=0
n2 waits to send n1 P2b ballot=10 slots=1-1
n2 sends n1 P2b ballot=10 slots=1-1
