# n0 collects, and a request passes through the services n1, n2 and n3. The clock of each service is
# 100 behind that of its caller.
nodes tracing 4 auto-flush cuts=0
request n1 serve t1
deliver n1 n2 Call
deliver n2 n3 Call
---

# The request is over, and has not waited for the collector. The spans arrive in any order.
deliver n3 n0 Export
deliver n2 n0 Export
deliver n1 n0 Export
---

# An acknowledgement is lost, so n2 exports its span again, and the collector stores it twice.
drop n0 n2 Acknowledge
fire n2 retry
settle
---

# The collector loses power. A reader gets four spans, and shows three, each within its caller's.
crash n0
restart n0
request n1 #0 show t1
settle
---
