/* A counter: the interface of `synod rpc example`, and of the C programs that test it. */

typedef opaque payload<>;

struct term {
    hyper value;
    term *next;
};
typedef term *terms;

struct delayed {
    hyper value;
    unsigned milliseconds;
};

enum status { COUNTED = 0, OVERFLOWED = 1 };

union sum switch (status status) {
case COUNTED:
    hyper value;
default:
    void;
};

program COUNTER_PROGRAM {
    version COUNTER {
        void COUNTER_NULL(void) = 0;
        /* Adds all terms, and returns the counter. */
        sum COUNTER_ADD(terms) = 1;
        /* Waits, and then adds. An orphan adds nothing. */
        sum COUNTER_ADD_LATER(delayed) = 2;
        payload COUNTER_ECHO(payload) = 3;
        /* Returns the number of calls that wait in COUNTER_ADD_LATER. */
        unsigned COUNTER_WAITING(void) = 4;
        unsigned COUNTER_MEASURE(payload) = 5;
    } = 1;
} = 0x20000001;
