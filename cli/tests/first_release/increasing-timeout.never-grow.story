# a step of a node: {n1} were suspected by mistake, and the period is as short.
nodes increasing-timeout 3 auto-flush mutant=never-grow
---
n0 sets link repeat 150µs
n0 sends n1 Carry #1 heartbeat?
n0 sends n2 Carry #1 heartbeat?
n0 sets period 150µs
n1 sets link repeat 150µs
n1 sends n0 Carry #1 heartbeat?
n1 sends n2 Carry #1 heartbeat?
n1 sets period 150µs
n2 sets link repeat 150µs
n2 sends n0 Carry #1 heartbeat?
n2 sends n1 Carry #1 heartbeat?
n2 sets period 150µs

deliver n0 n1 Carry #1 heartbeat?
---
n1 sends n0 Acknowledge #1
n1 sends n0 Carry #2 heartbeat

fire n0 period
---
n0 sets period 150µs

fire n0 period
---
n0 tells suspect n1
n0 tells suspect n2
n0 sets period 150µs

deliver n1 n0 Carry #2 heartbeat
---
n0 sends n1 Acknowledge #2

fire n0 period
---
n0 tells restore n1
n0 sends n1 Carry #2 heartbeat?
n0 sets period 150µs

