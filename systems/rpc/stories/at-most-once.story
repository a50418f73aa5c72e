# A cache of replies handles loss, and the incarnation handles a crash.
nodes rpc 2 auto-flush
sync n0
sync n1

# The client binds first. Session 1.1 is the first one of incarnation 1.
request n1 call #1
deliver n1 n0 Open
deliver n0 n1 Opened

# The reply is lost. The server answers the second copy from its cache.
deliver n1 n0 Call
fire n0 work
drop n0 n1 Reply
fire n1 repeat
deliver n1 n0 Call
deliver n0 n1 Reply

# The server crashes during the next call. Its new incarnation refuses the second copy.
request n1 call #2
deliver n1 n0 Call
crash n0
restart n0
sync n0
fire n1 repeat
deliver n1 n0 Call
deliver n0 n1 NoSuchSession
