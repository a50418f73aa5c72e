# Each of these services decides by itself to record one request in two. The trace has a hole.
nodes tracing 4 auto-flush mutant=samples-at-each-hop sampling=2 cuts=0
request n1 serve t2
deliver n1 n2 Call
---
n1 outputs records t2
n1 sends n2 Call t2 parent=n1 sampled
n1 sends n0 Export t2
n1 sets retry 200ms..400ms
n2 outputs skips t2
n2 sends n3 Call t2 parent=n2
violation: Only some services record t2.
