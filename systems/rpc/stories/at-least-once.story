# The client repeats its call until it has a reply. The server executes every copy.
nodes rpc 2 auto-flush semantics=at-least-once
sync n0
sync n1

# The first reply is lost.
request n1 call #1
deliver n1 n0 Call
fire n0 work
drop n0 n1 Reply

# The server crashes during the second copy.
fire n1 repeat
deliver n1 n0 Call
crash n0
restart n0
sync n0

# The third copy succeeds. The procedure has run three times.
fire n1 repeat
deliver n1 n0 Call
fire n0 work
deliver n0 n1 Reply
