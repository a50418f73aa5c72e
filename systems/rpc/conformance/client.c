/*
 * The counter's client, on rpcgen's stubs and libtirpc.
 *
 *   client check tcp|udp                    finds the server through port 111, and calls it
 *   client bench tcp|udp PORT MILLISECONDS  prints the null calls per second
 *   client random                           prints the binder's answers to seeded changes
 */

#include <arpa/inet.h>
#include <assert.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "counter.h"

static void check(const char *network) {
    CLIENT *client = clnt_create("127.0.0.1", COUNTER_PROGRAM, COUNTER, network);
    if (!client) clnt_pcreateerror("client"), exit(1);
    client->cl_auth = authunix_create("client", 1, 2, 0, NULL);
    term second = {-2, NULL}, first = {1LL << 40, &second};
    terms list = &first;
    sum *result = counter_add_1(&list, client);
    assert(result && result->status == COUNTED);
    printf("%lld\n", (long long)result->sum_u.value);
    first.value = INT64_MAX;
    result = counter_add_1(&list, client);
    assert(result && result->status == OVERFLOWED);
    payload sent = {strcmp(network, "tcp") ? 8001 : 1000001, malloc(1000001)};
    for (u_int index = 0; index < sent.payload_len; index++) sent.payload_val[index] = index % 101;
    payload *echo = counter_echo_1(&sent, client);
    assert(echo && echo->payload_len == sent.payload_len);
    assert(!memcmp(echo->payload_val, sent.payload_val, sent.payload_len));
}

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static void bench(const char *network, int port, double seconds) {
    struct sockaddr_in address = {AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}};
    struct timeval interval = {1, 0};
    int file = RPC_ANYSOCK;
    CLIENT *client = strcmp(network, "tcp")
                         ? clntudp_create(&address, COUNTER_PROGRAM, COUNTER, interval, &file)
                         : clnttcp_create(&address, COUNTER_PROGRAM, COUNTER, &file, 0, 0);
    if (!client) clnt_pcreateerror("client"), exit(1);
    double began = now(), calls = 0;
    for (; now() - began < seconds; calls += 100)
        for (int call = 0; call < 100; call++) assert(counter_null_1(NULL, client));
    printf("%.0f calls per second\n", calls / (now() - began));
}

/* Prints a checksum of the registrations after each change, because a list has no fixed order. */
static void random_changes(void) {
    struct sockaddr_in address = {AF_INET, htons(PMAPPORT), {htonl(INADDR_LOOPBACK)}};
    struct timeval timeout = {20, 0};
    int file = RPC_ANYSOCK;
    CLIENT *client = clnttcp_create(&address, PMAPPROG, PMAPVERS, &file, 0, 0);
    assert(client);
    for (int step = 0; step < 200; step++) {
        u_int version = 2 + rand() % 3, procedure = rand() % 3 ? PMAPPROC_SET : PMAPPROC_UNSET;
        struct pmap map = {7 + rand() % 2, 1 + rand() % 2, rand() % 2 ? 6 : 17, 2048 + rand() % 2};
        char *network = rand() % 8 == 0 && procedure == PMAPPROC_UNSET ? ""
                        : map.pm_prot == 6                             ? "tcp"
                                                                       : "udp";
        RPCB binding = {map.pm_prog, map.pm_vers, network,
                        map.pm_port % 2 ? "0.0.0.0.8.1" : "0.0.0.0.8.0", "unknown"};
        bool_t answer;
        clnt_control(client, CLSET_VERS, (char *)&version);
        assert(!clnt_call(client, procedure, version == 2 ? (xdrproc_t)xdr_pmap : (xdrproc_t)xdr_rpcb,
                          version == 2 ? (char *)&map : (char *)&binding, (xdrproc_t)xdr_bool,
                          (char *)&answer, timeout));
        unsigned long checksum = 0;
        for (struct pmaplist *item = pmap_getmaps(&address); item; item = item->pml_next) {
            struct pmap *it = &item->pml_map;
            if (it->pm_prog < 9) checksum += it->pm_prog * it->pm_vers * it->pm_prot * it->pm_port;
        }
        printf("version %u, procedure %u, %lu.%lu/%s at %lu: %d %lu\n", version, procedure,
               map.pm_prog, map.pm_vers, network, map.pm_port, answer, checksum);
    }
}

int main(int count, char **arguments) {
    if (!strcmp(arguments[1], "check")) check(arguments[2]);
    if (!strcmp(arguments[1], "bench"))
        bench(arguments[2], atoi(arguments[3]), atoi(arguments[4]) / 1e3);
    if (!strcmp(arguments[1], "random")) random_changes();
    return 0;
}
