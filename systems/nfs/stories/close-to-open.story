# C2 reads the file a through the gateway N2, and caches it.
nodes nfs 5 auto-flush loads=2
settle
request C2 #2 load
settle

# C1 writes it through N1. G has only accepted the bytes when the write is answered.
request C1 #1 save
settle

# The COMMIT of the close has waited for the disk.
fire G disk
settle

# C2 opens the file again. Its GETATTR shows a change, so it drops its cache.
request C2 #3 load
settle
---
n1 saves start
n2 saves start
n3 saves start
n4 saves start
n4 outputs #2 begun
n4 sets retry 500ms
n4 sends n2 GETATTR x1
n2 sets retry 300ms
n2 sends n0 Request 2: attributes of f16386
n0 sends n2 Reply 2: done
n2 sends n4 Result x1 Ok
n2 cancels retry
n4 sets retry 500ms
n4 sends n2 READ x2
n2 sets retry 300ms
n2 sends n0 Request 4: read 0+8 of f16386
n0 sends n2 Reply 4: done
n2 sends n4 Result x2 [0]
n2 cancels retry
n4 cancels retry
n4 outputs #2 read [0]
n3 outputs #1 begun
n3 sets retry 500ms
n3 sends n1 WRITE x1
n1 sets retry 300ms
n1 sends n0 Request 2: write 0+8 of f16386
n0 sends n1 Reply 2: accepted
n0 sets disk 1ms..150ms
n1 sends n3 Result x1 Unstable verifier=10000
n3 sets retry 500ms
n3 sends n1 COMMIT x2
n0 saves [1] at 0 of f16386
n0 saves wrote f16386
n0 waits to send n1 Reply 2: done
n0 sends n1 Reply 2: done
n1 sets retry 300ms
n1 sends n0 Request 4: attributes of f16386
n0 sends n1 Reply 4: done
n1 sends n3 Result x2 verifier=10000
n1 cancels retry
n3 cancels retry
n3 outputs #1 done
n4 outputs #3 begun
n4 sets retry 500ms
n4 sends n2 GETATTR x3
n2 sets retry 300ms
n2 sends n0 Request 6: attributes of f16386
n0 sends n2 Reply 6: done
n2 sends n4 Result x3 Ok
n2 cancels retry
n4 sets retry 500ms
n4 sends n2 READ x4
n2 sets retry 300ms
n2 sends n0 Request 8: read 0+8 of f16386
n0 sends n2 Reply 8: done
n2 sends n4 Result x4 [1]
n2 cancels retry
n4 cancels retry
n4 outputs #3 read [1]
