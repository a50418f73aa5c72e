# The true time is 10, and ε is 1. The choice 0 makes a clock slow, and 1 makes it fast.
# A read-only transaction begins with a slow clock, at the timestamp 10. Its messages are delayed.
nodes spanner-commit 3 auto-flush
request C #3 read xy

# A has a fast clock, which shows [10 12]. It gives #1 the timestamp 12, and tells nobody yet.
request C #1 write x
choose 1
deliver C A Prepare

# At the true time 13 its clock shows [13 15], so 12 has certainly passed.
wait 3ms
choose 1
fire A commit wait
deliver A C Commit

# #2 begins after #1 has ended. B has a slow clock, which shows [11 13]. Even so, 13 is after 12.
request C #2 write y
deliver C B Prepare
wait 3ms
fire B commit wait
deliver B C Commit

# The snapshot at 10 has neither write.
settle
---
n2 sends n0 Read #3 at 10
n2 sends n1 Read #3 at 10
n2 sends n0 Prepare #1
n0 sets commit wait #1 1ms
n0 sends n2 Commit #1 at 12
n2 outputs #1 done at 12
n2 sends n1 Prepare #2
n1 sets commit wait #2 1ms
n1 sends n2 Commit #2 at 13
n2 outputs #2 done at 13
n0 sends n2 Value #3 is 0
n1 sends n2 Value #3 is 0
n2 outputs #3 done at 10 x=0 y=0
