# These servers compare no version vectors. The second client overwrites a file that it has never
# seen, and nobody is told.
nodes coda 3 auto-flush mutant=last-writer-wins
request n1 write f 1
request n2 write f 2
fire n1 connect
settle
fire n2 connect
settle
