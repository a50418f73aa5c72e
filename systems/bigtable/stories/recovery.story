# S1 takes the lock, loads the empty tablet, and logs a write.
nodes bigtable-fence 4 auto-flush reads=3
request S1 #1 write
settle

# The lease of S1 ends. S2 takes the lock, replays the log of session 1, and commits it as a run.
fire M lease
request S2 #2 read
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
n1 sends n2 Stored s1 #1
n2 sends n0 Confirm s1 #1
n0 sends n2 Held s1 #1
n2 cancels patience
n2 outputs #1 written
n3 sets patience 900ms
n3 sends n0 Acquire
n0 sets lease 300ms
n0 sends n3 Load s2 run=[] log=s1
n3 sends n1 Replay s1 for s2
n1 sends n3 Records [1] for s2
n3 sends n0 Commit s2 run=[1]
n0 sends n3 Committed s2
n3 sends n0 Confirm s2 #2
n0 sends n3 Held s2 #2
n3 cancels patience
n3 outputs #2 read [1]
