# A follower has not heard its leader for a while, and then hears it again. It does not repeat its
# requests, because the leader of the same term has them. Otherwise a busy leader would get more and
# more work, and the command would take two places in the log.
nodes store 2 auto-flush pre_vote=true introductions=false
settle
fire n0 election
settle
---
n0 sets election 500ms..1s
n0 saves Incarnation 1
n0 saves identity 100000001, welcome, has met 0 founders
n0 waits to send n0 IncarnationDurable
n1 sets election 500ms..1s
n1 saves Incarnation 1
n1 saves identity 100000001, welcome, has met 0 founders
n1 waits to send n1 IncarnationDurable
n0 sets election 500ms..1s
n0 sends n1 PreVote term=0 last=0@0
n1 sends n0 PreVoteReply term=0 granted
n0 sets election 500ms..1s
n0 outputs term 1 has no known leader
n0 saves Term 1 vote=n0
n0 waits to send n1 RequestVote term=1 last=0@0
n0 waits to send n0 Vote term=1 granted
n0 sends n1 RequestVote term=1 last=0@0
n1 sets election 500ms..1s
n1 outputs term 1 has no known leader
n1 saves Term 1 vote=n0
n1 waits to send n0 Vote term=1 granted
n1 sends n0 Vote term=1 granted
n0 cancels election
n0 sets heartbeat 50ms
n0 outputs n0 leads term 1
n0 sends n1 Append term=1 base=0@0 [1@1=no-op] commit=0
n0 saves Entries [1@1=no-op]
n0 waits to send n0 AppendReply term=1 matched=1
n1 sets election 500ms
n1 outputs n0 leads term 1
n1 saves Entries [1@1=no-op]
n1 waits to send n0 AppendReply term=1 matched=1
n1 sends n0 AppendReply term=1 matched=1
n0 sends n1 Commit term=1 commit=1
n1 sets election 500ms

request n1 #12
request n1 #14
fire n1 election
---
n1 sets retry 2s
n1 sends n0 Forward [n1.1.1:Put a=12]
n1 sends n0 ReadIndex term=1 [1099511627777]
n1 sets election 0ns..500ms
n1 outputs term 1 has no known leader

fire n0 heartbeat
deliver n0 n1 Heartbeat
settle
---
n0 sets heartbeat 50ms
n0 sends n1 Heartbeat term=1 round=1
n0 sends n1 Commit term=1 commit=1
n1 sets election 500ms
n1 sends n0 HeartbeatReply term=1 round=1
n1 outputs n0 leads term 1
n0 sends n1 ReadIndexReply term=1 [1099511627777] slot=1
n1 sets election 500ms
n1 outputs #14 Read rev=1 count=0 []
n0 sends n1 Append term=1 base=1@1 [2@1=n1.1.1:Put a=12] commit=1
n0 saves Entries [2@1=n1.1.1:Put a=12]
n0 waits to send n0 AppendReply term=1 matched=2
n1 sets election 500ms
n1 saves Entries [2@1=n1.1.1:Put a=12]
n1 waits to send n0 AppendReply term=1 matched=2
n1 sends n0 AppendReply term=1 matched=2
n0 sends n1 Commit term=1 commit=2
n1 sets election 500ms
n1 outputs #12 Written rev=2
