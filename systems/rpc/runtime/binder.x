/*
 * The binder's protocols, after RFC 1833: version 2 is the port mapper, and versions 3 and 4 are
 * rpcbind. The indirect calls (5 and 10) and the statistics (12) are left out.
 */

struct mapping {
    unsigned program;
    unsigned version;
    unsigned protocol;      /* 6 for TCP, 17 for UDP */
    unsigned port;
};

struct mapping_item {
    mapping mapping;
    mapping_item *next;
};

struct binding {
    unsigned program;
    unsigned version;
    string network<>;       /* the netid */
    string address<>;       /* a universal address */
    string owner<>;
};

struct binding_item {
    binding binding;
    binding_item *next;
};

struct address_item {
    string address<>;
    string network<>;
    unsigned semantics;     /* 1 for datagrams, 3 for streams */
    string family<>;
    string protocol<>;
    address_item *next;
};

struct netbuf {
    unsigned capacity;
    opaque bytes<>;
};

program BINDER {
    version PORT_MAPPER {
        bool PMAP_SET(mapping) = 1;
        bool PMAP_UNSET(mapping) = 2;
        unsigned PMAP_GET_PORT(mapping) = 3;
        mapping_item *PMAP_DUMP(void) = 4;
    } = 2;

    /* Version 3 has the procedures up to 8. */
    version RPCBIND {
        bool RPCB_SET(binding) = 1;
        bool RPCB_UNSET(binding) = 2;
        string RPCB_GET_ADDRESS(binding) = 3;
        binding_item *RPCB_DUMP(void) = 4;
        unsigned RPCB_GET_TIME(void) = 6;
        netbuf RPCB_TO_TRANSPORT(string) = 7;
        string RPCB_TO_UNIVERSAL(netbuf) = 8;
        string RPCB_GET_VERSION_ADDRESS(binding) = 9;
        address_item *RPCB_GET_ADDRESS_LIST(binding) = 11;
    } = 4;
} = 100000;
