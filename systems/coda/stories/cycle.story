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
