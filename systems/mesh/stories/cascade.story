# The service front has three workers, no breakers and no bulkheads. Its dependency reviews stops
# responding, and each request for it holds a worker.
nodes sidecar 3 gets=6 posts=0 neighbours=2 failures=2 retries=0 invariants=none mutant=unprotected

request n0 #1 GET reviews
request n0 #2 GET reviews
request n0 #3 GET reviews
---
n0 sends n2 GET #1.1
n0 sets timeout #1 100ms
n0 sends n2 GET #2.1
n0 sets timeout #2 100ms
n0 sends n2 GET #3.1
n0 sets timeout #3 100ms

# catalog is healthy, but its request finds no worker. The failure has spread.
request n0 #4 GET reviews
request n0 #7 GET catalog
---
n0 outputs #4 waits for a worker
n0 outputs #7 waits for a worker

# A timeout frees a worker, and the next request for reviews takes it.
fire n0 timeout #1
---
n0 outputs #1 timed-out
n0 sends n2 GET #4.1
n0 sets timeout #4 100ms

# Only the next timeout lets the request for catalog pass.
fire n0 timeout #2
deliver n0 n1 GET
deliver n1 n0 Reply
---
n0 outputs #2 timed-out
n0 sends n1 GET #7.1
n0 sets timeout #7 100ms
n1 sends n0 Reply #7.1 success
n0 cancels timeout #7
n0 outputs #7 success

# Nothing remembers the failures, so it all begins again.
request n0 #5 GET reviews
request n0 #8 GET catalog
---
n0 sends n2 GET #5.1
n0 sets timeout #5 100ms
n0 outputs #8 waits for a worker
