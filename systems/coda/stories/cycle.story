# One client moves d into e, and the other moves e into d. Together the two renames would cut both
# folders off the root, so the servers flag the second one instead.
nodes coda 3 auto-flush scenario=renames repairs=true
request n1 move d e/d
request n2 move e d/e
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
n1 waits to send n0 Stage #4 1/1 d/
n1 sends n0 Stage #4 1/1 d/
n0 saves volume version=5 rows=19 blobs=1
n0 waits to send n1 Staged 1
n0 sends n1 Staged 1
n1 sends n0 Commit #4
n0 saves volume version=6 rows=20 blobs=1
n0 waits to send n1 Committed
n0 sends n1 Committed
n1 saves cache
n1 waits to send n0 Pull after=5
n1 sends n0 Pull after=5
n0 sends n1 Changes version=6 d/
n1 saves cache
n2 sets connect 100ms..500ms
n2 sends n0 Pull after=5
n0 sends n2 Changes version=6 d/
n2 saves cache
n2 waits to send n0 Stage #1 1/1 / d/ e/
n2 sends n0 Stage #1 1/1 / d/ e/
n0 saves volume version=6 rows=22 blobs=1
n0 waits to send n2 Staged 1
n0 sends n2 Staged 1
n2 sends n0 Commit #1
n0 saves volume version=9 rows=22 blobs=1
n0 waits to send n2 Committed
n0 sends n2 Committed
n2 saves cache
n2 waits to send n0 Pull after=5
n2 sends n0 Pull after=5
n0 sends n2 Changes version=9 / d/ e/!
n2 saves cache
n2 outputs e/! e/d/ f
