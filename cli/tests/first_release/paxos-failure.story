# Found by seed 24: invariant a chosen value stays: 0@3 was chosen or may be, but 1 is put to the vote in ballot 4.
nodes paxos 3 auto-flush mutant=fewer-promises
request n1 propose 10
request n0 propose 0
sync n1
sync n1
sync n0
sync n0
