# A node outside of the ring sends its lookup to a member that has crashed. It must repeat the
# lookup at another one, also if the base has as many members as a lookup waits periods.
nodes chord 4 base=3 bits=6 places=8,42,21,14

draw 1 2
crash n1
request n3 lookup
fire n3 stabilize
fire n3 stabilize
fire n3 stabilize
settle
---
n0 sets stabilize 10ms
n1 sets stabilize 10ms
n2 sets stabilize 10ms
n3 sets stabilize 10ms
n3 sends n1 Find 16 for n3 #1 hops=1
n3 sets stabilize 10ms
n3 sets stabilize 10ms
n3 sets stabilize 10ms
n3 sends n2 Find 16 for n3 #1 hops=1 careful
n2 sends n3 Found 16 #1 hops=1
n3 outputs key 16 is at n2, hops=1
