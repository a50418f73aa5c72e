# A client only seems dead. A reader rolls it back, and its commit then fails.
nodes percolator 3 auto-flush

# n1 locks both lists, and takes its commit timestamp. Its commit is slow.
sync n1
sync n2
request n1 #1 append a append b
deliver n1 n0 timestamps
sync n0
deliver n0 n1
deliver n1 n0 read
deliver n0 n1
deliver n1 n0 read
deliver n0 n1
deliver n1 n0 prewrite-primary
sync n0
deliver n0 n1
deliver n1 n0 prewrite-secondary
sync n0
deliver n0 n1
deliver n1 n0 commit-time
deliver n0 n1

# n2 meets the lock of b. The primary lock has expired, so n2 rolls back the primary, and then b.
request n2 #2 read b read a
deliver n2 n0 timestamps
sync n0
deliver n0 n2
deliver n2 n0 read
deliver n0 n2
deliver n2 n0 check-primary
deliver n0 n2
deliver n2 n0 roll-back-primary
sync n0
deliver n0 n2
deliver n2 n0 roll-back
sync n0
deliver n0 n2
deliver n2 n0 read
deliver n0 n2
deliver n2 n0 read
deliver n0 n2

# The commit arrives, and finds no lock.
settle
---
n1 saves start 1
n2 saves start 1
n1 sets oracle 300ms..600ms
n1 sends n0 timestamps percolator-oracle
n0 saves timestamps percolator-oracle
n0 waits to send n1 up to 1
n0 sends n1 up to 1
n1 cancels oracle
n1 sets #1 300ms..600ms
n1 sends n0 read lists/a @1
n0 sends n1 found nothing
n1 cancels #1
n1 sets #1 300ms..600ms
n1 sends n0 read lists/b @1
n0 sends n1 found nothing
n1 cancels #1
n1 sets #1 300ms..600ms
n1 sends n0 prewrite-primary lists/a @1
n0 saves prewrite-primary lists/a @1
n0 waits to send n1 locked
n0 sends n1 locked
n1 cancels #1
n1 sets #1 300ms..600ms
n1 sends n0 prewrite-secondary lists/b @1
n0 saves prewrite-secondary lists/b @1
n0 waits to send n1 locked
n0 sends n1 locked
n1 cancels #1
n1 sets commit-oracle 300ms..600ms
n1 sends n0 commit-time percolator-oracle/oracle
n0 sends n1 up to 1
n1 cancels commit-oracle
n1 sets #1 300ms..600ms
n1 sends n0 commit-primary lists/a @1
n2 sets oracle 300ms..600ms
n2 sends n0 timestamps percolator-oracle
n0 saves timestamps percolator-oracle
n0 waits to send n2 up to 2
n0 sends n2 up to 2
n2 cancels oracle
n2 sets #2 300ms..600ms
n2 sends n0 read lists/b @2
n0 sends n2 found b: data@1 lock@1
n2 cancels #2
n2 sets #2 300ms..600ms
n2 sends n0 check-primary lists/a @1
n0 sends n2 found a: lock@1
n2 cancels #2
n2 sets #2 300ms..600ms
n2 sends n0 roll-back-primary lists/a @1
n0 saves roll-back-primary lists/a @1
n0 waits to send n2 done
n0 sends n2 done
n2 cancels #2
n2 sets #2 300ms..600ms
n2 sends n0 roll-back lists/b @1
n0 saves roll-back lists/b @1
n0 waits to send n2 done
n0 sends n2 done
n2 cancels #2
n2 sets #2 300ms..600ms
n2 sends n0 read lists/b @2
n0 sends n2 found nothing
n2 cancels #2
n2 sets #2 300ms..600ms
n2 sends n0 read lists/a @2
n0 sends n2 found nothing
n2 cancels #2
n2 outputs #2 committed, saw b=[] a=[]
n0 saves commit-primary lists/a @1
n0 waits to send n1 no effect
n0 sends n1 no effect
n1 cancels #1
n1 sets #1 300ms..600ms
n1 sends n0 check-primary lists/a @1
n0 sends n1 found a: rollback@1
n1 cancels #1
n1 sets #1 300ms..600ms
n1 sends n0 abort lists/a @1
n1 sends n0 abort lists/b @1
n0 saves abort lists/a @1
n0 waits to send n1 no effect
n0 saves abort lists/b @1
n0 waits to send n1 no effect
n0 sends n1 no effect
n0 sends n1 no effect
n1 cancels #1
n1 outputs #1 aborted: rolled back
