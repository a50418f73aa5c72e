# The run of commit-wait, with coordinators that do not wait. All clocks are within their bound.
nodes spanner-commit 3 auto-flush mutant=no-commit-wait
request C #3 read xy

# A's fast clock gives #1 the timestamp 12, and #1 ends at the true time 10.
request C #1 write x
choose 1
deliver C A Prepare
deliver A C Commit

# #2 begins after that, but B's slow clock gives it the timestamp 10.
request C #2 write y
deliver C B Prepare
deliver B C Commit

# The snapshot at 10 has the later write, and not the earlier one.
settle
---
n2 sends n0 Read #3 at 10
n2 sends n1 Read #3 at 10
n2 sends n0 Prepare #1
n0 sends n2 Commit #1 at 12
n2 outputs #1 done at 12
n2 sends n1 Prepare #2
n1 sends n2 Commit #2 at 10
n2 outputs #2 done at 10
n0 sends n2 Value #3 is 0
n1 sends n2 Value #3 is 2
n2 outputs #3 done at 10 x=0 y=2
violation: No order fits: #3 read x before #1 wrote it; #1 ended before #2 began; #2 wrote the y that #3 read.
