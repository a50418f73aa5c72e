# deferred with reason: n1 asked with 1 and lets n0 wait, which does not come after it.
nodes ricart-agrawala 3 mutant=defer-always
---
ok

request n0 enter
---
n0 sends n1 Request #1
n0 sends n2 Request #1

request n1 enter
---
n1 sends n0 Request #1
n1 sends n2 Request #1

deliver n0 n1 Request #1
---
violation: deferred with reason: n1 asked with 1 and lets n0 wait, which does not come after it.

