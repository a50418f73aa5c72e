# These servers compare no version vectors. The second client overwrites a file that it has never
# seen, and nobody is told.
nodes coda 3 auto-flush mutant=last-writer-wins
request n1 write f 1
request n2 write f 2
fire n1 connect
settle
fire n2 connect
settle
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
n1 waits to send n0 Stage #4 1/1 f[c1:5]
n1 sends n0 Stage #4 1/1 f[c1:5]
n0 saves volume version=5 rows=19 blobs=1
n0 waits to send n1 Staged 1
n0 sends n1 Staged 1
n1 sends n0 Upload c1:5
n0 saves volume version=5 rows=19 blobs=2
n0 waits to send n1 Uploaded c1:5
n0 sends n1 Uploaded c1:5
n1 sends n0 Commit #4
n0 sets collect 100ms
n0 saves volume version=6 rows=19 blobs=2
n0 waits to send n1 Committed
n0 sends n1 Committed
n1 saves cache
n1 waits to send n0 Pull after=5
n1 sends n0 Pull after=5
n0 sends n1 Changes version=6 f[c1:5]
n1 saves cache
n2 sets connect 100ms..500ms
n2 sends n0 Pull after=5
n0 sends n2 Changes version=6 f[c1:5]
n2 saves cache
n2 waits to send n0 Stage #1 1/1 f[c2:1 c1:4]
n2 sends n0 Stage #1 1/1 f[c2:1 c1:4]
n0 saves volume version=6 rows=21 blobs=2
n0 waits to send n2 Staged 1
n0 sends n2 Staged 1
n2 sends n0 Upload c2:1
n0 saves volume version=6 rows=21 blobs=3
n0 waits to send n2 Uploaded c2:1
n0 sends n2 Uploaded c2:1
n2 sends n0 Commit #1
n0 saves volume version=7 rows=21 blobs=3
n0 waits to send n2 Committed
n0 sends n2 Committed
n2 saves cache
n2 waits to send n0 Pull after=5
n2 sends n0 Pull after=5
n0 sends n2 Changes version=7 f[c2:1 c1:4]
n2 saves cache
violation: NoClosedFileIsLost: A file that n1 has closed is gone, and nobody who saw it has replaced it.
