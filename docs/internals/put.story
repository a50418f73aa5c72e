# A client sends a put to the follower n1. request.md follows it through the code.
nodes store 3 auto-flush introductions=false
settle
fire n0 election
settle
request n1 #1 Put a=1
deliver n1 n0 Forward
deliver n0 n1 Append
deliver n0 n2 Append
sync n0
sync n1
deliver n1 n0 AppendReply
deliver n0 n1 Commit
sync n2
deliver n2 n0 AppendReply
deliver n0 n2 Commit
