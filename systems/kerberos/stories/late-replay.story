# In this mutant Bob ignores the time in an authenticator.
nodes kerberos 4 auto-flush mutant=no-timestamp

# Alice gets her two tickets, and Bob accepts her.
request n1 connect
deliver n1 n3
deliver n3 n0
deliver n0 n3
deliver n3 n1
deliver n1 n3
deliver n3 n0
deliver n0 n3
deliver n3 n1
deliver n1 n3
deliver n3 n2

# Bob cannot remember every authenticator forever. Mallory waits, and sends the same bytes again.
request n3 wait
choose 4
request n3 replay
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
n3 sends n2 ap-req #1e0a t=0
n2 outputs accepts alice a1 t=0
n2 sends n3 ap-rep #530c t=0
n3 sends n2 ap-req #1e0a t=6
n2 outputs accepts alice a1 t=6
n2 sends n3 ap-rep #05c1 t=6
violation: Bob accepts one request twice.
