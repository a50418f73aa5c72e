# Each machine's time service claims an error of at most 5 ms. The nodes compare their intervals.
nodes truetime 3 auto-flush drift=200 period=50ms lease=1s machine=5ms
settle
fire n0 poll
fire n1 poll
fire n2 poll
settle
fire n2 poll
settle
request n2 now

# The time of n2 jumps, and its service still claims 5 ms. n2 gives no interval any more.
jump n2 +1s
wait 50ms
fire n2 poll
settle
request n2 now

# The other two agree with each other, and go on.
fire n0 poll
settle
request n0 now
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
n0 saves epoch=2 ceiling=100.994999s voters v0 n0 n1 n2
n0 waits to send n0 Saved epoch=2 ceiling=100.994999s
n0 waits to send n0 Saved epoch=2 ceiling=100.994999s
n1 sends n0 Poll T1=0.000000s
n1 sends n2 Poll T1=0.000000s
n1 sets poll 50ms
n1 saves epoch=2 ceiling=100.996999s voters v0 n0 n1 n2
n1 waits to send n1 Saved epoch=2 ceiling=100.996999s
n1 waits to send n1 Saved epoch=2 ceiling=100.996999s
n2 sends n0 Poll T1=0.000000s
n2 sends n1 Poll T1=0.000000s
n2 sets poll 50ms
n2 saves epoch=2 ceiling=100.998999s voters v0 n0 n1 n2
n2 waits to send n2 Saved epoch=2 ceiling=100.998999s
n2 waits to send n2 Saved epoch=2 ceiling=100.998999s
n1 sends n0 Time T1=0.000000s hidden
n2 sends n0 Time T1=0.000000s hidden
n0 sends n1 Time T1=0.000000s hidden
n2 sends n1 Time T1=0.000000s hidden
n0 sends n2 Time T1=0.000000s hidden
n1 sends n2 Time T1=0.000000s hidden
n0 sends n1 Poll T1=0.000000s
n0 sends n2 Poll T1=0.000000s
n1 sends n0 Time T1=0.000000s hidden
n2 sends n0 Time T1=0.000000s hidden
n1 sends n0 Poll T1=0.000000s
n1 sends n2 Poll T1=0.000000s
n0 sends n1 Time T1=0.000000s clock=[99.994999s 100.005001s]
n2 sends n1 Time T1=0.000000s hidden
n2 sends n0 Poll T1=0.000000s
n2 sends n1 Poll T1=0.000000s
n0 sends n2 Time T1=0.000000s clock=[99.994999s 100.005001s]
n1 sends n2 Time T1=0.000000s clock=[99.996999s 100.007001s]
n2 sends n0 Poll T1=0.000000s
n2 sends n1 Poll T1=0.000000s
n2 sets poll 50ms
n0 sends n2 Time T1=0.000000s clock=[99.994999s 100.005001s]
n1 sends n2 Time T1=0.000000s clock=[99.996999s 100.007001s]
n2 outputs [99.998999s 100.009001s]
n2 sends n0 Poll T1=0.050000s
n2 sends n1 Poll T1=0.050000s
n2 sets poll 50ms
n0 sends n2 Time T1=0.050000s clock=[100.044978s 100.055021s]
n1 sends n2 Time T1=0.050000s clock=[100.046978s 100.057021s]
n0 sends n1 Poll T1=0.050000s
n0 sends n2 Poll T1=0.050000s
n0 sets poll 50ms
n1 sends n0 Time T1=0.050000s clock=[100.046978s 100.057021s]
n2 sends n0 Time T1=0.050000s hidden
n0 outputs [100.044999s 100.055001s]
