# #1 writes both keys. B locks y, and votes. A locks x, and chooses the timestamp 10.
nodes spanner-commit 3 auto-flush writes=0 pairs=1
request C #1 write xy
settle

# A snapshot at 12 must contain #1 if it commits. B does not know the outcome, so the read waits.
choose 1
request C #2 read xy
settle

# The commit wait ends. Both ranges apply the write, and answer the read.
wait 3ms
fire A commit wait
settle
---
n2 sends n0 Prepare #1
n2 sends n1 Prepare #1
n1 sends n0 Vote #1 from 1
n0 sets commit wait #1 1ms
n2 sends n0 Read #2 at 12
n2 sends n1 Read #2 at 12
n0 sends n1 Commit #1 at 10
n0 sends n2 Commit #1 at 10
n0 sends n2 Value #2 is 1
n1 sends n2 Value #2 is 1
n2 outputs #1 done at 10
n2 outputs #2 done at 12 x=1 y=1
