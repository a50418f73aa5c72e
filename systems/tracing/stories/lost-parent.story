# These calls carry the ID of the trace, but not that of the calling span. All spans arrive, and
# nobody can tell which has caused which.
nodes tracing 4 auto-flush mutant=drops-parent cuts=0
request n1 serve t1
settle
request n1 #0 show t1
settle
---
n1 outputs records t1
n1 sends n2 Call t1 sampled
n1 sends n0 Export t1
n1 sets retry 200ms..400ms
n2 outputs records t1
n2 sends n3 Call t1 sampled
n2 sends n0 Export t1
n2 sets retry 200ms..400ms
n0 saves segments [137]
n0 waits to send n1 Acknowledge t1
n3 outputs records t1
n3 sends n0 Export t1
n3 sets retry 200ms..400ms
n0 saves segments [274]
n0 waits to send n2 Acknowledge t1
n0 saves segments [274, 137]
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
n1 outputs #0 shows n3 715..785 n2 810..890 n1 905..995
n1 cancels retry
violation: In t1, the span of n3 is not below that of its caller.
