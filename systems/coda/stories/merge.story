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
