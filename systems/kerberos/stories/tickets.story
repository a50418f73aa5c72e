# Alice (n1) authenticates to Bob (n2) with two tickets of the KDC (n0). Mallory (n3) carries every message.
nodes kerberos 4 auto-flush

# Alice proves her key with an encrypted timestamp, and gets a ticket-granting ticket.
request n1 connect
deliver n1 n3
deliver n3 n0
deliver n0 n3
deliver n3 n1

# With that she gets a ticket for Bob.
deliver n1 n3
deliver n3 n0
deliver n0 n3
deliver n3 n1

# She presents it with an authenticator. Bob returns her time in the session key.
deliver n1 n3
deliver n3 n2
deliver n2 n3
deliver n3 n1

# Mallory presents the ticket with an authenticator of her own.
choose 1 0
request n3 splice
deliver n3 n2

# She sends Alice's own message again, at once and six minutes later.
choose 4
request n3 replay
deliver n3 n2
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
n3 sends n1 ap-rep #530c t=0
n1 outputs trusts bob a1
n3 sends n2 ap-req #bd50 t=0
n2 outputs refuses: the authenticator is forged
n3 sends n2 ap-req #1e0a t=0
n2 outputs refuses: the authenticator has been used
n3 sends n2 ap-req #1e0a t=6
n2 outputs refuses: the clocks of the client and the server differ too much: set them
