# The clocks claim ε = 1, but are wrong by 3. At the true time 10, A's clock shows [12 14].
nodes spanner-commit 3 auto-flush excess=2
request C #1 write x
choose 1
deliver C A Prepare

# A waits as it should. At the true time 13, it believes that 14 has passed.
wait 3ms
choose 1
fire A commit wait
deliver A C Commit

# The client's clock shows [9 11], so its snapshot is before the commit that it has just seen.
request C #3 read xy
settle
---
n2 sends n0 Prepare #1
n0 sets commit wait #1 1ms
n0 sends n2 Commit #1 at 14
n2 outputs #1 done at 14
n2 sends n0 Read #3 at 11
n2 sends n1 Read #3 at 11
n0 sends n2 Value #3 is 0
n1 sends n2 Value #3 is 0
n2 outputs #3 done at 11 x=0 y=0
violation: No order fits: #3 read x before #1 wrote it; #1 ended before #3 began.
