# N1 answers a write of C1 that G has accepted.
nodes nfs 5 auto-flush
settle
request C1 #1 save
settle

# Both copies of the bytes are lost.
crash N1
crash G
restart G

# C1 repeats its COMMIT at N2, and compares the verifier with that of its write.
fire C1 retry
settle
fire G disk
settle

request C2 #2 load
settle
---
n1 saves start
n2 saves start
n3 saves start
n4 saves start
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
n3 sets retry 500ms
n3 sends n2 COMMIT x2
n2 sets retry 300ms
n2 sends n0 Request 2: attributes of f16386
n0 sends n2 Reply 2: done
n2 sends n3 Result x2 verifier=20000
n2 cancels retry
n3 outputs #1 writes again
n3 sets retry 500ms
n3 sends n2 WRITE x3
n2 sets retry 300ms
n2 sends n0 Request 4: write 0+8 of f16386
n0 sends n2 Reply 4: accepted
n0 sets disk 1ms..150ms
n0 saves [1] at 0 of f16386
n0 saves wrote f16386
n0 waits to send n2 Reply 4: done
n0 sends n2 Reply 4: done
n2 sends n3 Result x3 FileSync verifier=20000
n2 cancels retry
n3 sets retry 500ms
n3 sends n2 COMMIT x4
n2 sets retry 300ms
n2 sends n0 Request 6: attributes of f16386
n0 sends n2 Reply 6: done
n2 sends n3 Result x4 verifier=20000
n2 cancels retry
n3 cancels retry
n3 outputs #1 done
n4 outputs #2 begun
n4 sets retry 500ms
n4 sends n2 GETATTR x1
n2 sets retry 300ms
n2 sends n0 Request 8: attributes of f16386
n0 sends n2 Reply 8: done
n2 sends n4 Result x1 Ok
n2 cancels retry
n4 sets retry 500ms
n4 sends n2 READ x2
n2 sets retry 300ms
n2 sends n0 Request 10: read 0+8 of f16386
n0 sends n2 Reply 10: done
n2 sends n4 Result x2 [1]
n2 cancels retry
n4 cancels retry
n4 outputs #2 read [1]
