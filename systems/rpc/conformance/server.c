/* The counter's server, on rpcgen's stubs and libtirpc. Usage: server PORT [register] */

#include <arpa/inet.h>
#include <stdlib.h>

#include "counter.h"

void counter_program_1(struct svc_req *request, SVCXPRT *transport);

static sum total;
static u_int number;

void *counter_null_1_svc(void *nothing, struct svc_req *request) { return &number; }

sum *counter_add_1_svc(terms *list, struct svc_req *request) {
    for (term *item = *list; item; item = item->next) total.sum_u.value += item->value;
    return &total;
}

sum *counter_add_later_1_svc(delayed *later, struct svc_req *request) {
    total.sum_u.value += later->value;
    return &total;
}

payload *counter_echo_1_svc(payload *bytes, struct svc_req *request) { return bytes; }

u_int *counter_waiting_1_svc(void *nothing, struct svc_req *request) {
    number = 0;
    return &number;
}

u_int *counter_measure_1_svc(payload *bytes, struct svc_req *request) {
    number = bytes->payload_len;
    return &number;
}

static int open_socket(int type, int port) {
    struct sockaddr_in address = {AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}};
    int file = socket(AF_INET, type, 0);
    if (bind(file, (struct sockaddr *)&address, sizeof address)) exit(1);
    if (type == SOCK_STREAM && listen(file, 16)) exit(1);
    return file;
}

int main(int count, char **arguments) {
    int port = atoi(arguments[1]), registers = count > 2;
    SVCXPRT *udp = svcudp_create(open_socket(SOCK_DGRAM, port));
    SVCXPRT *tcp = svctcp_create(open_socket(SOCK_STREAM, port), 0, 0);
    if (registers) pmap_unset(COUNTER_PROGRAM, COUNTER);
    if (svc_register(udp, COUNTER_PROGRAM, COUNTER, counter_program_1, registers * IPPROTO_UDP) &&
        svc_register(tcp, COUNTER_PROGRAM, COUNTER, counter_program_1, registers * IPPROTO_TCP))
        svc_run();
    return 1;
}
