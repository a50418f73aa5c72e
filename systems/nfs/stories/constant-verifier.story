# The same run, but all gateways have the same verifier.
nodes nfs 5 auto-flush mutant=constant-verifier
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
n1 sends n3 Result x1 Unstable verifier=0
n3 sets retry 500ms
n3 sends n1 COMMIT x2
n3 sets retry 500ms
n3 sends n2 COMMIT x2
n2 sets retry 300ms
n2 sends n0 Request 2: attributes of f16386
n0 sends n2 Reply 2: done
n2 sends n3 Result x2 verifier=0
n2 cancels retry
n3 cancels retry
n3 outputs #1 done
n4 outputs #2 begun
n4 sets retry 500ms
n4 sends n2 GETATTR x1
n2 sets retry 300ms
n2 sends n0 Request 4: attributes of f16386
n0 sends n2 Reply 4: done
n2 sends n4 Result x1 Ok
n2 cancels retry
n4 sets retry 500ms
n4 sends n2 READ x2
n2 sets retry 300ms
n2 sends n0 Request 6: read 0+8 of f16386
n0 sends n2 Reply 6: done
n2 sends n4 Result x2 [0]
n2 cancels retry
n4 cancels retry
n4 outputs #2 read [0]
violation: #2 has read 0 from a, but #1 has replaced that and was closed before.
