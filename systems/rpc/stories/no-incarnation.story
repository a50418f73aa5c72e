# This server compares only the numbers of sessions, which begin at 1 again after a crash.
nodes rpc 3 auto-flush mutant=no-incarnation
sync n0
sync n1
sync n2

request n1 call #1
deliver n1 n0 Open
deliver n0 n1 Opened
deliver n1 n0 Call
crash n0
restart n0
sync n0

# n2 gets the number that n1 still uses, so the second copy of #1 looks new.
request n2 call #3
deliver n2 n0 Open
fire n1 repeat
deliver n1 n0 Call
