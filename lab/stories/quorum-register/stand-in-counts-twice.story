# A sloppy quorum with N = 2 and W = 2. The replicas are n0 and n1, and n2 is the fallback node of
# both. With a deliberate bug, a coordinator counts replicas instead of nodes.
nodes quorum-register 3 auto-flush copies=2 r=1 w=2 sloppy=true count_homes=true

# n2 is cut off, and its client writes. No replica answers the query, so n2 asks their fallback
# node: itself.
partition n0 n1 | n2
request n2 write 1
settle
fire n2 repeat
settle

# No replica stores the value either. n2 stores it once for each, counts two, and acknowledges a
# write that is on a single disk.
fire n2 repeat
settle
---
n2 sets repeat 50ms
n2 saves Incarnation 1
n2 waits to send n0 Get 1.1 of n0
n2 waits to send n1 Get 1.1 of n1
n2 sends n0 Get 1.1 of n0 (lost)
n2 sends n1 Get 1.1 of n1 (lost)
n2 sets repeat 50ms
n2 sends n0 Get 1.1 of n0 (lost)
n2 sends n1 Get 1.1 of n1 (lost)
n2 sets repeat 50ms
n2 saves Chosen 1
n2 waits to send n0 Put 1.n2=1 for n0
n2 waits to send n1 Put 1.n2=1 for n1
n2 sends n0 Put 1.n2=1 for n0 (lost)
n2 sends n1 Put 1.n2=1 for n1 (lost)
n2 sets repeat 50ms
n2 sends n0 Put 1.n2=1 for n0 (lost)
n2 sends n1 Put 1.n2=1 for n1 (lost)
n2 sets handoff 50ms
n2 saves Copy of n0: 1.n2=1
n2 waits to send n2 Stored 1.n2 for n0
n2 sets handoff 50ms
n2 saves Copy of n1: 1.n2=1
n2 waits to send n2 Stored 1.n2 for n1
n2 cancels repeat
n2 outputs write returns
violation: a complete write is on W nodes: n2 has acknowledged the write at 1.n2 with W = 2, but it is only on {n2}.
