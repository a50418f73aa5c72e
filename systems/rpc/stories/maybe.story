# A call is sent once. Its reply is lost, so the client cannot tell whether it was executed.
nodes rpc 2 auto-flush semantics=maybe
sync n0
sync n1

request n1 call #1
deliver n1 n0 Call
fire n0 work
drop n0 n1 Reply
fire n1 repeat
fire n1 deadline

# The second call is lost itself. To the client, that looks the same.
request n1 call #2
drop n1 n0 Call
fire n1 deadline
