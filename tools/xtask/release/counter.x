struct term {
    hyper value;
};

program COUNTER_PROGRAM {
    version COUNTER {
        hyper COUNTER_ADD(term) = 1;
    } = 1;
} = 0x20000001;
