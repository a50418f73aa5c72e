# The requests of the story cascade, with breakers and bulkheads. The silent reviews may hold only
# two of the three workers.
nodes sidecar 3 gets=6 posts=0 neighbours=2 failures=2 retries=0

request n0 #1 GET reviews
request n0 #2 GET reviews
request n0 #3 GET reviews
---
n0 sends n2 GET #1.1
n0 sets timeout #1 100ms
n0 sends n2 GET #2.1
n0 sets timeout #2 100ms
n0 outputs #3 refused: the bulkhead is full

# The request for catalog gets the third worker at once.
request n0 #4 GET reviews
request n0 #7 GET catalog
deliver n0 n1 GET
deliver n1 n0 Reply
---
n0 outputs #4 refused: the bulkhead is full
n0 sends n1 GET #7.1
n0 sets timeout #7 100ms
n1 sends n0 Reply #7.1 success
n0 cancels timeout #7
n0 outputs #7 success

# Two timeouts in a row open the breaker.
fire n0 timeout #1
fire n0 timeout #2
---
n0 outputs #1 timed-out
n0 outputs #2 timed-out

# Requests for reviews now fail at once, and add nothing to its load.
request n0 #5 GET reviews
request n0 #8 GET catalog
deliver n0 n1 GET
deliver n1 n0 Reply
---
n0 outputs #5 refused: every breaker is open
n0 sends n1 GET #8.1
n0 sets timeout #8 100ms
n1 sends n0 Reply #8.1 success
n0 cancels timeout #8
n0 outputs #8 success

# After the pause, one request passes as a probe. reviews has recovered, so the breaker closes.
wait 1ms
request n0 #6 GET reviews
deliver n0 n2 GET #6
deliver n2 n0 Reply
---
n0 sends n2 GET #6.1
n0 sets timeout #6 100ms
n2 sends n0 Reply #6.1 success
n0 cancels timeout #6
n0 outputs #6 success
