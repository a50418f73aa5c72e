# With R = 1 and W = 1, a write is complete when one replica has stored it, and a read when one
# replica has answered. R + W > N does not hold, so these can be different replicas.
nodes quorum-register 3 r=1 w=1
---
ok

request n0 write 1
sync n0
sync n0
sync n0
---
n0 sets repeat 50ms
n0 saves Incarnation 1
n0 waits to send n0 Get 1.1 of n0
n0 waits to send n1 Get 1.1 of n1
n0 waits to send n2 Get 1.1 of n2
n0 sends n1 Get 1.1 of n1
n0 sends n2 Get 1.1 of n2
n0 sets repeat 50ms
n0 saves Chosen 1
n0 waits to send n0 Put 1.n0=1 for n0
n0 waits to send n1 Put 1.n0=1 for n1
n0 waits to send n2 Put 1.n0=1 for n2
n0 sends n1 Put 1.n0=1 for n1
n0 sends n2 Put 1.n0=1 for n2
n0 saves Copy of n0: 1.n0=1
n0 waits to send n0 Stored 1.n0 for n0
n0 cancels repeat
n0 outputs write returns

# n2 has its own copy, which is enough for a read, and misses the write.
request n2 read
sync n2
---
n2 sets repeat 50ms
n2 saves Incarnation 1
n2 waits to send n0 Get 1.1 of n0
n2 waits to send n1 Get 1.1 of n1
n2 waits to send n2 Get 1.1 of n2
n2 sends n0 Get 1.1 of n0
n2 sends n1 Get 1.1 of n1
n2 cancels repeat
n2 outputs read returns nothing
violation: n2 reads nothing, which was replaced before the read began. Possible: 1.
