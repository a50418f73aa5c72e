#!/bin/sh
# Writes the certificates for kubernetes.yaml into the current directory: synod-tls for the nodes, and
# synod-client-tls for clients. They last a year. To renew them, run this again beside the same
# ca.key and replace the secrets; no pod needs a restart. Keep ca.key outside the cluster.
set -eu
umask 077

certify() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "$@"
}

issue() {
    mkdir -p "$1"
    cp ca.crt "$1"
    certify -CA ca.crt -CAkey ca.key -days 365 -subj "/CN=$2" -keyout "$1/tls.key" -out "$1/tls.crt" \
        -addext basicConstraints=CA:FALSE -addext "subjectAltName=$3"
}

[ -e ca.key ] || certify -days 3650 -subj /CN=synod-ca -keyout ca.key -out ca.crt
issue synod-tls synod DNS:localhost,DNS:synod,DNS:synod-0.synod-nodes,DNS:synod-1.synod-nodes,DNS:synod-2.synod-nodes
issue synod-client-tls client DNS:client
