# This reader believes the clock of every host. So n2 seems to have handled the call before n1 has
# made it.
nodes tracing 4 auto-flush mutant=trusts-clocks cuts=0
request n1 serve t1
settle
request n1 #0 show t1
settle
---
n1 outputs records t1
n1 sends n2 Call t1 parent=n1 sampled
n1 sends n0 Export t1
n1 sets retry 200ms..400ms
n2 outputs records t1
n2 sends n3 Call t1 parent=n2 sampled
n2 sends n0 Export t1
n2 sets retry 200ms..400ms
n0 saves segments [137]
n0 waits to send n1 Acknowledge t1
n3 outputs records t1
n3 sends n0 Export t1
n3 sets retry 200ms..400ms
n0 saves segments [279]
n0 waits to send n2 Acknowledge t1
n0 saves segments [279, 142]
n0 waits to send n3 Acknowledge t1
n0 sends n1 Acknowledge t1
n1 outputs exported t1
n1 cancels retry
n0 sends n2 Acknowledge t1
n2 outputs exported t1
n2 cancels retry
n0 sends n3 Acknowledge t1
n3 outputs exported t1
n3 cancels retry
n1 sends n0 Ask #0 t1
n1 sets retry 200ms..400ms
n0 sends n1 Answer #0 spans=3
n1 outputs #0 shows n1 905..995 > n2 810..890 > n3 715..785
n1 cancels retry
violation: In t1, the span of n2 is not within that of its caller.
