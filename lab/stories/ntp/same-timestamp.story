# The timer fires although the clock has not advanced. A second poll would have the same T1 as the
# first, and the duplicate would count as its reply. So the node does not poll.
nodes ntp 2

deliver n1 n0 Poll
fire n0 answer
duplicate n0 n1 Reply
deliver n0 n1 Reply
fire n1 poll
deliver n0 n1 Reply
---
n1 sends n0 Poll T1=0.000000s
n1 sets poll 50ms..62.5ms
n0 sets answer 0ns..1ms
n0 sends n1 Reply T1=0.000000s T2=1.000000s T3=1.000000s ±0ns stratum=1
n1 sets poll 50ms..62.5ms
