# promise to the layer above: n1 entered, but n0 is inside and has not left.
nodes ricart-agrawala 3 mutant=reply-inside
---
ok

request n0 enter
---
n0 sends n1 Request #1
n0 sends n2 Request #1

deliver n0 n1 Request #1
---
n1 sends n0 Reply

deliver n0 n2 Request #1
---
n2 sends n0 Reply

deliver n1 n0 Reply
---
ok

deliver n2 n0 Reply
---
n0 tells entered

request n1 enter
---
n1 sends n0 Request #2
n1 sends n2 Request #2

deliver n1 n0 Request #2
---
n0 sends n1 Reply

deliver n0 n1 Reply
---
ok

deliver n1 n2 Request #2
---
n2 sends n1 Reply

deliver n2 n1 Reply
---
n1 tells entered
violation: n1 entered, but n0 is inside and has not left.

