# The steps of the story late-write, with writes that do not compare the guard.
nodes mesh 2 auto-flush mutant=no-guard follow=false
---
n1 sets period 20ms
n1 sets write 150ms
n1 saves start 1
n1 waits to send n0 Claim

# The agent claims its keys in the store, and finds no instance.
sync n1
deliver n1 n0 Claim
sync n0
deliver n0 n1 Claimed
---
n1 sends n0 Claim
n0 saves n1 guard=1
n0 waits to send n1 Claimed guard=1
n0 sends n1 Claimed guard=1
n1 cancels write
n1 outputs recovered

# A client registers an instance, and changes its mind. The first write is slow.
request n1 #3 register a
request n1 #4 deregister a
---
n1 sets store 5s
n1 sets write 150ms
n1 sends n0 Write a:3 passing

# The agent stops waiting. It claims its keys again, and writes the removal.
fire n1 write
deliver n1 n0 Claim
sync n0
deliver n0 n1 Claimed
deliver n1 n0 Write a removed
sync n0
deliver n0 n1 Written
---
n1 sets write 150ms
n1 sends n0 Claim
n0 saves n1 guard=2
n0 waits to send n1 Claimed guard=2
n0 sends n1 Claimed guard=2
n1 cancels write
n1 sets write 150ms
n1 sends n0 Write a removed
n0 saves n1 guard=3
n0 saves n1 a removed
n0 waits to send n1 Written guard=3
n0 sends n1 Written guard=3
n1 cancels write
n1 cancels store
n1 outputs #4 Done
n1 outputs #3 Done

# The first write arrives, and takes effect.
deliver n1 n0 Write a:3
sync n0
---
n0 saves n1 guard=4
n0 saves n1 a:3 passing
n0 waits to send n1 Written guard=4
n0 sends n1 Written guard=4

# After a restart, the agent believes the store: the deregistered instance is back.
crash n1
restart n1
sync n1
deliver n1 n0 Claim
sync n0
deliver n0 n1 Claimed
---
n1 sets period 20ms
n1 sets write 150ms
n1 saves start 2
n1 waits to send n0 Claim
n1 sends n0 Claim
n0 saves n1 guard=5
n0 waits to send n1 Claimed guard=5 a:3 passing
n0 sends n1 Claimed guard=5 a:3 passing
n1 cancels write
n1 outputs recovered a:3
n1 sets write 150ms
n1 sends n0 Write a:3 passing
violation: n1 finds a registered by #3 after its restart, but its clients were told that it is deregistered.
