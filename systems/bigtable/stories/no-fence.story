# The same run, but this S1 does not ask for its lock after an append.
nodes bigtable-fence 4 auto-flush reads=3 mutant=no-fence
request S1 #1 write
deliver S1 M Acquire
deliver M S1 Load
deliver S1 G Replay
deliver G S1 Records
deliver S1 M Commit
deliver M S1 Committed

# The lease of S1 ends. S2 replays the log of session 1, which does not have the write yet.
fire M lease
request S2 #2 read
deliver S2 M Acquire
deliver M S2 Load
deliver S2 G Replay
deliver G S2 Records
deliver S2 M Commit
deliver M S2 Committed
deliver S2 M Confirm
deliver M S2 Held

# The append arrives, and S1 acknowledges a write that nobody will replay.
settle

request S2 #4 read
settle
---
n2 sets patience 900ms
n2 sends n0 Acquire
n0 sets lease 300ms
n0 sends n2 Load s1 run=[] log=s0
n2 sends n1 Replay s0 for s1
n1 sends n2 Records [] for s1
n2 sends n0 Commit s1 run=[]
n0 sends n2 Committed s1
n2 sends n1 Append s1 #1
n3 sets patience 900ms
n3 sends n0 Acquire
n0 sets lease 300ms
n0 sends n3 Load s2 run=[] log=s1
n3 sends n1 Replay s1 for s2
n1 sends n3 Records [] for s2
n3 sends n0 Commit s2 run=[]
n0 sends n3 Committed s2
n3 sends n0 Confirm s2 #2
n0 sends n3 Held s2 #2
n3 cancels patience
n3 outputs #2 read []
n1 sends n2 Stored s1 #1
n2 cancels patience
n2 outputs #1 written
n3 sets patience 900ms
n3 sends n0 Confirm s2 #4
n0 sends n3 Held s2 #4
n3 cancels patience
n3 outputs #4 read []
violation: #4 has read [], but #1 was written before.
