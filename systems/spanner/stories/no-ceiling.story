# A single node starts its clock, and keeps the ceiling 101 s on its disk.
nodes truetime 1 auto-flush drift=200 period=50ms lease=1s mutant=no-ceiling
settle
fire n0 poll
settle
request n0 now

# While it is down, somebody sets its time of day back by a minute.
crash n0
jump n0 -60s
restart n0
settle

# It waits for a lease, but then trusts the time of day.
wait 1100ms
fire n0 poll
settle
request n0 now
---
n0 sets poll 50ms
n0 saves epoch=1 ceiling=0.000000s voters v0
n0 saves epoch=1 ceiling=0.000000s voters v0 n0
n0 waits to send n0 Saved epoch=1 ceiling=0.000000s
n0 waits to send n0 Saved epoch=1 ceiling=0.000000s
n0 sets poll 50ms
n0 saves epoch=2 ceiling=101.000000s voters v0 n0
n0 waits to send n0 Saved epoch=2 ceiling=101.000000s
n0 waits to send n0 Saved epoch=2 ceiling=101.000000s
n0 outputs [100.000000s 100.000000s]
n0 sets poll 50ms
n0 saves epoch=3 ceiling=101.000000s voters v0 n0
n0 waits to send n0 Saved epoch=3 ceiling=101.000000s
n0 sets poll 50ms
n0 saves epoch=4 ceiling=42.100000s voters v0 n0
n0 waits to send n0 Saved epoch=4 ceiling=42.100000s
n0 waits to send n0 Saved epoch=4 ceiling=42.100000s
n0 outputs [41.100000s 41.100000s]
violation: n0 returns [41.100000s 41.100000s], but 100.000000s had passed at n0.
