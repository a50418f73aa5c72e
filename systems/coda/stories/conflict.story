# Both clients write the file f while they are offline. Neither version vector descends from the
# other, so the servers keep both versions. A user then chooses one.
nodes coda 3 auto-flush repairs=true
request n1 write f 1
request n2 write f 2
fire n1 connect
settle
fire n2 connect
settle
request n2 list
request n2 repair earlier
request n2 list
