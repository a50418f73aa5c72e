# In this mutant Bob accepts a ticket without a valid authenticator.
nodes kerberos 4 auto-flush mutant=no-authenticator

# Alice gets her two tickets.
request n1 connect
deliver n1 n3
deliver n3 n0
deliver n0 n3
deliver n3 n1
deliver n1 n3
deliver n3 n0
deliver n0 n3
deliver n3 n1

# Mallory cannot read the ticket for Bob, and need not.
choose 1 0
request n3 splice
deliver n3 n2
---
n1 outputs logs in
n1 sends n3 as-req for krbtgt/LAB #1186 t=0
n3 sends n0 as-req for krbtgt/LAB #1186 t=0
n0 outputs ticket alice to krbtgt/LAB
n0 sends n3 as-rep alice to krbtgt/LAB #18f8 t=0
n3 sends n1 as-rep alice to krbtgt/LAB #18f8 t=0
n1 sends n3 tgs-req for bob #874b t=0
n3 sends n0 tgs-req for bob #874b t=0
n0 outputs ticket alice to bob
n0 sends n3 tgs-rep alice to bob #8283 t=0
n3 sends n1 tgs-rep alice to bob #8283 t=0
n1 outputs presents a1 t=0
n1 sends n3 ap-req #1e0a t=0
n3 sends n2 ap-req #bd50 t=0
n2 outputs accepts alice a0 t=0
n2 sends n3 ap-rep #6ece t=0
violation: Bob takes Mallory for Alice.
