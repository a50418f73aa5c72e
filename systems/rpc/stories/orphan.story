# A client gives up on a long call. Its next call tells the server that nobody waits any more.
nodes rpc 2 auto-flush endless=true
sync n0
sync n1

request n1 endless #2
deliver n1 n0 Open
deliver n0 n1 Opened
deliver n1 n0 Call
fire n0 work
fire n1 deadline

request n1 call #1
deliver n1 n0 Open
deliver n0 n1 Opened
deliver n1 n0 Call
fire n0 work
fire n0 work
deliver n0 n1 Reply
