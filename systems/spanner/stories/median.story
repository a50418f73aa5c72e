# The times of day are 100 s, 100.002 s and 100.004 s. No node has a reference clock.
nodes truetime 3 auto-flush drift=200 period=50ms lease=1s
settle

# n0 starts the first clock, at the time of day that a majority has reached. The others copy it.
fire n0 poll
settle
fire n1 poll
fire n2 poll
settle
fire n1 poll
fire n2 poll
settle

# The interval widens by a microsecond in each millisecond after a measurement.
wait 40ms
request n1 now

# n0 dies. The clocks of n1 and n2 are a majority, so nobody waits for an election.
crash n0
wait 10ms
fire n2 poll
settle
request n2 now
---
n0 sets poll 50ms
n0 saves epoch=1 ceiling=0.000000s voters v0
n0 saves epoch=1 ceiling=0.000000s voters v0 n0 n1 n2
n0 waits to send n0 Saved epoch=1 ceiling=0.000000s
n0 waits to send n0 Saved epoch=1 ceiling=0.000000s
n1 sets poll 50ms
n1 saves epoch=1 ceiling=0.000000s voters v0
n1 saves epoch=1 ceiling=0.000000s voters v0 n0 n1 n2
n1 waits to send n1 Saved epoch=1 ceiling=0.000000s
n1 waits to send n1 Saved epoch=1 ceiling=0.000000s
n2 sets poll 50ms
n2 saves epoch=1 ceiling=0.000000s voters v0
n2 saves epoch=1 ceiling=0.000000s voters v0 n0 n1 n2
n2 waits to send n2 Saved epoch=1 ceiling=0.000000s
n2 waits to send n2 Saved epoch=1 ceiling=0.000000s
n0 sends n1 Poll T1=0.000000s
n0 sends n2 Poll T1=0.000000s
n1 sends n0 Time T1=0.000000s hidden
n2 sends n0 Time T1=0.000000s hidden
n1 sends n0 Poll T1=0.000000s
n1 sends n2 Poll T1=0.000000s
n0 sends n1 Time T1=0.000000s hidden
n2 sends n1 Time T1=0.000000s hidden
n2 sends n0 Poll T1=0.000000s
n2 sends n1 Poll T1=0.000000s
n0 sends n2 Time T1=0.000000s hidden
n1 sends n2 Time T1=0.000000s hidden
n0 sends n1 Poll T1=0.000000s
n0 sends n2 Poll T1=0.000000s
n0 sets poll 50ms
n0 saves epoch=2 ceiling=101.002000s voters v0 n0 n1 n2
n0 waits to send n0 Saved epoch=2 ceiling=101.002000s
n0 waits to send n0 Saved epoch=2 ceiling=101.002000s
n1 sends n0 Time T1=0.000000s hidden
n2 sends n0 Time T1=0.000000s hidden
n0 sends n1 Poll T1=0.000000s
n0 sends n2 Poll T1=0.000000s
n1 sends n0 Time T1=0.000000s hidden
n2 sends n0 Time T1=0.000000s hidden
n1 sends n0 Poll T1=0.000000s
n1 sends n2 Poll T1=0.000000s
n1 sets poll 50ms
n2 sends n0 Poll T1=0.000000s
n2 sends n1 Poll T1=0.000000s
n2 sets poll 50ms
n0 sends n1 Time T1=0.000000s clock=100.002000s
n2 sends n1 Time T1=0.000000s hidden
n0 sends n2 Time T1=0.000000s clock=100.002000s
n1 sends n2 Time T1=0.000000s hidden
n1 sends n0 Poll T1=0.000000s
n1 sends n2 Poll T1=0.000000s
n1 sets poll 50ms
n1 saves epoch=2 ceiling=101.002000s voters v0 n0 n1 n2
n1 waits to send n1 Saved epoch=2 ceiling=101.002000s
n1 waits to send n1 Saved epoch=2 ceiling=101.002000s
n2 sends n0 Poll T1=0.000000s
n2 sends n1 Poll T1=0.000000s
n2 sets poll 50ms
n2 saves epoch=2 ceiling=101.002000s voters v0 n0 n1 n2
n2 waits to send n2 Saved epoch=2 ceiling=101.002000s
n2 waits to send n2 Saved epoch=2 ceiling=101.002000s
n0 sends n1 Time T1=0.000000s clock=100.002000s
n2 sends n1 Time T1=0.000000s hidden
n0 sends n2 Time T1=0.000000s clock=100.002000s
n1 sends n2 Time T1=0.000000s hidden
n1 sends n0 Poll T1=0.000000s
n1 sends n2 Poll T1=0.000000s
n0 sends n1 Time T1=0.000000s clock=100.002000s
n2 sends n1 Time T1=0.000000s hidden
n2 sends n0 Poll T1=0.000000s
n2 sends n1 Poll T1=0.000000s
n0 sends n2 Time T1=0.000000s clock=100.002000s
n1 sends n2 Time T1=0.000000s clock=100.002000s
n1 outputs [100.041959s 100.042041s]
n2 sends n0 Poll T1=0.050000s
n2 sends n1 Poll T1=0.050000s
n2 sets poll 50ms
n1 sends n2 Time T1=0.050000s clock=100.052000s
n2 outputs [100.052000s 100.052000s]
