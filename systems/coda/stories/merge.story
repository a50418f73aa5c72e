# Both clients create a file in the folder d while they are offline. The changes are independent, so
# the servers merge them.
nodes coda 3 auto-flush scenario=creations repairs=true
request n1 write d/n1 1
request n2 write d/n2 2
fire n1 connect
settle
fire n2 connect
settle
request n2 list
---
n1 sets connect 100ms..500ms
n1 saves cache
n2 sets connect 100ms..500ms
n2 saves cache
n1 saves cache
n2 saves cache
n1 sets connect 100ms..500ms
n1 waits to send n0 Pull after=5
n1 sends n0 Pull after=5
n0 sends n1 Changes version=5
n1 saves cache
n1 waits to send n0 Stage #4 1/1 n1[c1:6]
n1 sends n0 Stage #4 1/1 n1[c1:6]
n0 saves volume version=5 rows=19 blobs=1
n0 waits to send n1 Staged 1
n0 sends n1 Staged 1
n1 sends n0 Upload c1:6
n0 saves volume version=5 rows=19 blobs=2
n0 waits to send n1 Uploaded c1:6
n0 sends n1 Uploaded c1:6
n1 sends n0 Commit #4
n0 saves volume version=6 rows=22 blobs=2
n0 waits to send n1 Committed
n0 sends n1 Committed
n1 saves cache
n1 waits to send n0 Pull after=5
n1 sends n0 Pull after=5
n0 sends n1 Changes version=6 n1[c1:6]
n1 saves cache
n2 sets connect 100ms..500ms
n2 sends n0 Pull after=5
n0 sends n2 Changes version=6 n1[c1:6]
n2 saves cache
n2 waits to send n0 Stage #1 1/1 d/ n2[c2:2]
n2 sends n0 Stage #1 1/1 d/ n2[c2:2]
n0 saves volume version=6 rows=24 blobs=2
n0 waits to send n2 Staged 1
n0 sends n2 Staged 1
n2 sends n0 Upload c2:2
n0 saves volume version=6 rows=24 blobs=3
n0 waits to send n2 Uploaded c2:2
n0 sends n2 Uploaded c2:2
n2 sends n0 Commit #1
n0 saves volume version=8 rows=27 blobs=3
n0 waits to send n2 Committed
n0 sends n2 Committed
n2 saves cache
n2 waits to send n0 Pull after=6
n2 sends n0 Pull after=6
n0 sends n2 Changes version=8 d/ n2[c2:2]
n2 saves cache
n2 outputs d/ d/n1 d/n2 e/ f
