# Each transaction reads one key under a shared lock, and is going to write the other.
nodes spanner-commit 3 auto-flush writes=0 copies=2
request C #1 read x write y
request C #2 read y write x
deliver C A Lock
deliver C B Lock
deliver A C Value
deliver B C Value

# #2 wants x, which the older #1 has. It waits.
deliver C A Prepare #2

# #1 wants y, which the younger #2 has. Waiting would be a deadlock, so #1 wounds #2.
deliver C B Prepare #1
settle

# #1 commits. The client may repeat #2, which keeps its age.
wait 3ms
fire B commit wait
settle
---
n2 sends n0 Lock #1
n2 sends n1 Lock #2
n0 sends n2 Value #1 is 0
n1 sends n2 Value #2 is 0
n2 sends n0 Prepare #1
n2 sends n1 Prepare #1
n2 sends n0 Prepare #2
n2 sends n1 Prepare #2
n1 sends n0 Wound #2
n0 sends n1 Vote #1 from 1
n0 sends n1 Abort #2
n0 sends n2 Abort #2
n1 sets commit wait #1 1ms
n2 outputs #2 aborted
n1 sends n0 Commit #1 at 10
n1 sends n2 Commit #1 at 10
n2 outputs #1 done at 10 x=0
