# N1 makes a directory for C1, and crashes before it answers.
nodes nfs 5 auto-flush saves=0 loads=0 mkdirs=1
settle
request C1 #1 mkdir
deliver C1 N1 MKDIR
deliver N1 G Request
crash N1
settle

# C1 repeats its call at N2, with the same xid.
fire C1 retry
settle
---
n1 saves start
n2 saves start
n3 saves start
n4 saves start
n3 outputs #1 begun
n3 sets retry 500ms
n3 sends n1 MKDIR x1
n1 sets retry 300ms
n1 sends n0 Request 2: create d1 in f16385
n0 saves create d1 in f16385
n0 waits to send n1 Reply 2: created f16388
n0 sends n1 Reply 2: created f16388
n3 sets retry 500ms
n3 sends n2 MKDIR x1
n2 sets retry 300ms
n2 sends n0 Request 2: create d1 in f16385
n0 saves create d1 in f16385
n0 waits to send n2 Reply 2: created f16388
n0 sends n2 Reply 2: created f16388
n2 sends n3 Result x1 Ok
n2 cancels retry
n3 cancels retry
n3 outputs #1 done
