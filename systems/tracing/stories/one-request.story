# n0 collects, and a request passes through the services n1, n2 and n3. The clock of each service is
# 100 behind that of its caller.
nodes tracing 4 auto-flush cuts=0
request n1 serve t1
deliver n1 n2 Call
deliver n2 n3 Call
---
n1 outputs records t1
n1 sends n2 Call t1 parent=n1 sampled
n1 sends n0 Export t1
n1 sets retry 200ms..400ms
n2 outputs records t1
n2 sends n3 Call t1 parent=n2 sampled
n2 sends n0 Export t1
n2 sets retry 200ms..400ms
n3 outputs records t1
n3 sends n0 Export t1
n3 sets retry 200ms..400ms

# The request is over, and has not waited for the collector. The spans arrive in any order.
deliver n3 n0 Export
deliver n2 n0 Export
deliver n1 n0 Export
sync n0
sync n0
sync n0
---
n0 saves segments [142]
n0 waits to send n3 Acknowledge t1
n0 saves segments [284]
n0 waits to send n2 Acknowledge t1
n0 saves segments [284, 137]
n0 waits to send n1 Acknowledge t1
n0 sends n3 Acknowledge t1
n0 sends n2 Acknowledge t1
n0 sends n1 Acknowledge t1

# An acknowledgement is lost, so n2 exports its span again, and the collector stores it twice.
drop n0 n2 Acknowledge
fire n2 retry
settle
---
n2 sends n0 Export t1
n2 sets retry 200ms..400ms
n3 outputs exported t1
n3 cancels retry
n1 outputs exported t1
n1 cancels retry
n0 saves segments [284, 279]
n0 waits to send n2 Acknowledge t1
n0 sends n2 Acknowledge t1
n2 outputs exported t1
n2 cancels retry

# The collector loses power. A reader gets four spans, and shows three, each within its caller's.
crash n0
restart n0
request n1 #0 show t1
settle
---
n1 sends n0 Ask #0 t1
n1 sets retry 200ms..400ms
n0 sends n1 Answer #0 spans=4
n1 outputs #0 shows n1 905..995 > n2 910..990 > n3 915..985
n1 cancels retry
