/*
 * The lock manager of NFS version 3 (RFC 1813 appendix II), and the one procedure of the status
 * monitor by which a client reports its restart. The names are this project's.
 */

typedef opaque Cookie<1024>;
typedef opaque HostName<1024>;

enum Status {
    GRANTED = 0, DENIED = 1, NO_LOCKS = 2, BLOCKED = 3, GRACE_PERIOD = 4, DEADLOCK = 5,
    READ_ONLY = 6, STALE = 7, TOO_LARGE = 8, FAILED = 9
};

/* The length 0 reaches to the end of the file. */
struct Range { unsigned hyper offset; unsigned hyper length; };
struct Lock { HostName host; opaque file<1024>; opaque owner<1024>; int process; Range range; };

struct TestArguments { Cookie cookie; bool is_exclusive; Lock lock; };
struct Holder { bool is_exclusive; int process; opaque owner<1024>; Range range; };
union Tested switch (Status status) { case DENIED: Holder holder; default: void; };
struct TestResult { Cookie cookie; Tested tested; };

struct LockArguments {
    Cookie cookie;
    bool waits;
    bool is_exclusive;
    Lock lock;
    bool reclaims;
    unsigned boot;
};
struct CancelArguments { Cookie cookie; bool waits; bool is_exclusive; Lock lock; };
struct UnlockArguments { Cookie cookie; Lock lock; };
struct LockResult { Cookie cookie; Status status; };

program NLM_PROGRAM {
    version NLM_V4 {
        void NLMPROC4_NULL(void) = 0;
        TestResult NLMPROC4_TEST(TestArguments) = 1;
        LockResult NLMPROC4_LOCK(LockArguments) = 2;
        LockResult NLMPROC4_CANCEL(CancelArguments) = 3;
        LockResult NLMPROC4_UNLOCK(UnlockArguments) = 4;
    } = 4;
} = 100021;

struct Restart { HostName host; unsigned boot; };

program NSM_PROGRAM {
    version NSM_V1 {
        void NSMPROC_NULL(void) = 0;
        void NSMPROC_NOTIFY(Restart) = 6;
    } = 1;
} = 100024;
