# Five copies, R = 3 and W = 3. The textbook's values are 8 and 10. It gives them the times 3 and 5;
# here they are the first two writes, so their times are 1 and 2. First n0 writes 8, and all
# replicas store it.
nodes quorum-register 5
draw 5 8 10
---
ok

request n0 write 8
settle
---
n0 sets repeat 50ms
n0 saves Incarnation 1
n0 waits to send n0 Get 1.1 of n0
n0 waits to send n1 Get 1.1 of n1
n0 waits to send n2 Get 1.1 of n2
n0 waits to send n3 Get 1.1 of n3
n0 waits to send n4 Get 1.1 of n4
n0 sends n1 Get 1.1 of n1
n0 sends n2 Get 1.1 of n2
n0 sends n3 Get 1.1 of n3
n0 sends n4 Get 1.1 of n4
n1 sends n0 Copy 1.1 of n1: 0=nothing
n2 sends n0 Copy 1.1 of n2: 0=nothing
n3 sends n0 Copy 1.1 of n3: 0=nothing
n4 sends n0 Copy 1.1 of n4: 0=nothing
n0 sets repeat 50ms
n0 saves Chosen 1
n0 waits to send n0 Put 1.n0=8 for n0
n0 waits to send n1 Put 1.n0=8 for n1
n0 waits to send n2 Put 1.n0=8 for n2
n0 waits to send n3 Put 1.n0=8 for n3
n0 waits to send n4 Put 1.n0=8 for n4
n0 sends n1 Put 1.n0=8 for n1
n0 sends n2 Put 1.n0=8 for n2
n0 sends n3 Put 1.n0=8 for n3
n0 sends n4 Put 1.n0=8 for n4
n0 saves Copy of n0: 1.n0=8
n0 waits to send n0 Stored 1.n0 for n0
n1 saves Copy of n1: 1.n0=8
n1 waits to send n0 Stored 1.n0 for n1
n2 saves Copy of n2: 1.n0=8
n2 waits to send n0 Stored 1.n0 for n2
n3 saves Copy of n3: 1.n0=8
n3 waits to send n0 Stored 1.n0 for n3
n4 saves Copy of n4: 1.n0=8
n4 waits to send n0 Stored 1.n0 for n4
n1 sends n0 Stored 1.n0 for n1
n2 sends n0 Stored 1.n0 for n2
n0 cancels repeat
n0 outputs write returns
n3 sends n0 Stored 1.n0 for n3
n4 sends n0 Stored 1.n0 for n4

# Then n1 writes 10. Only n0, n1 and n2 store it, which is enough.
request n1 write 10
sync n1
drop n1 n3 Get
drop n1 n4 Get
deliver n1 n0 Get
deliver n1 n2 Get
deliver n0 n1 Copy
deliver n2 n1 Copy
sync n1
drop n1 n3 Put
drop n1 n4 Put
settle
---
n1 sets repeat 50ms
n1 saves Incarnation 1
n1 waits to send n0 Get 1.1 of n0
n1 waits to send n1 Get 1.1 of n1
n1 waits to send n2 Get 1.1 of n2
n1 waits to send n3 Get 1.1 of n3
n1 waits to send n4 Get 1.1 of n4
n1 sends n0 Get 1.1 of n0
n1 sends n2 Get 1.1 of n2
n1 sends n3 Get 1.1 of n3
n1 sends n4 Get 1.1 of n4
n0 sends n1 Copy 1.1 of n0: 1.n0=8
n2 sends n1 Copy 1.1 of n2: 1.n0=8
n1 sets repeat 50ms
n1 saves Chosen 2
n1 waits to send n0 Put 2.n1=10 for n0
n1 waits to send n1 Put 2.n1=10 for n1
n1 waits to send n2 Put 2.n1=10 for n2
n1 waits to send n3 Put 2.n1=10 for n3
n1 waits to send n4 Put 2.n1=10 for n4
n1 sends n0 Put 2.n1=10 for n0
n1 sends n2 Put 2.n1=10 for n2
n1 sends n3 Put 2.n1=10 for n3
n1 sends n4 Put 2.n1=10 for n4
n1 saves Copy of n1: 2.n1=10
n1 waits to send n1 Stored 2.n1 for n1
n0 saves Copy of n0: 2.n1=10
n0 waits to send n1 Stored 2.n1 for n0
n2 saves Copy of n2: 2.n1=10
n2 waits to send n1 Stored 2.n1 for n2
n0 sends n1 Stored 2.n1 for n0
n2 sends n1 Stored 2.n1 for n2
n1 cancels repeat
n1 outputs write returns

# n4 reads. It has 8 itself, and so has n3. But any three replicas include one that has 10, here n2.
# So the read returns 10, and n4 repairs the two old copies.
request n4 read
sync n4
deliver n4 n3 Get
deliver n4 n2 Get
deliver n3 n4 Copy
deliver n2 n4 Copy
settle
---
n4 sets repeat 50ms
n4 saves Incarnation 1
n4 waits to send n0 Get 1.1 of n0
n4 waits to send n1 Get 1.1 of n1
n4 waits to send n2 Get 1.1 of n2
n4 waits to send n3 Get 1.1 of n3
n4 waits to send n4 Get 1.1 of n4
n4 sends n0 Get 1.1 of n0
n4 sends n1 Get 1.1 of n1
n4 sends n2 Get 1.1 of n2
n4 sends n3 Get 1.1 of n3
n3 sends n4 Copy 1.1 of n3: 1.n0=8
n2 sends n4 Copy 1.1 of n2: 2.n1=10
n4 cancels repeat
n4 outputs read returns 10
n4 sends n3 Put 2.n1=10 for n3
n4 saves Copy of n4: 2.n1=10
n4 waits to send n4 Stored 2.n1 for n4
n0 sends n4 Copy 1.1 of n0: 2.n1=10
n1 sends n4 Copy 1.1 of n1: 2.n1=10
n3 saves Copy of n3: 2.n1=10
n3 waits to send n4 Stored 2.n1 for n3
n3 sends n4 Stored 2.n1 for n3
