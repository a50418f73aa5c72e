/*
 * NFS version 3 with its protocols for mounts and ACLs. The bytes are those of RFC 1813. The names
 * are this project's, and procedures whose arguments or results have the same bytes share a type.
 */

typedef opaque FileHandle<64>;
typedef opaque Verifier[8];
typedef string Name<>;

enum Status {
    OK = 0,
    NOT_OWNER = 1,
    NOT_FOUND = 2,
    IO = 5,
    NO_ADDRESS = 6,
    DENIED = 13,
    EXISTS = 17,
    CROSS_DEVICE = 18,
    NO_DEVICE = 19,
    NOT_DIRECTORY = 20,
    IS_DIRECTORY = 21,
    INVALID = 22,
    TOO_LARGE = 27,
    NO_SPACE = 28,
    READ_ONLY = 30,
    TOO_MANY_LINKS = 31,
    NAME_TOO_LONG = 63,
    NOT_EMPTY = 66,
    OVER_QUOTA = 69,
    STALE = 70,
    REMOTE = 71,
    BAD_HANDLE = 10001,
    NOT_IN_SYNC = 10002,
    BAD_COOKIE = 10003,
    NOT_SUPPORTED = 10004,
    TOO_SMALL = 10005,
    SERVER_FAULT = 10006,
    BAD_TYPE = 10007,
    TRY_LATER = 10008
};

enum FileType {
    REGULAR = 1, DIRECTORY = 2, BLOCK = 3, CHARACTER = 4, SYMLINK = 5, SOCKET = 6, FIFO = 7
};

struct Time { unsigned seconds; unsigned nanoseconds; };
struct DeviceNumbers { unsigned major; unsigned minor; };

struct Attributes {
    FileType kind;
    unsigned mode;
    unsigned links;
    unsigned uid;
    unsigned gid;
    unsigned hyper size;
    unsigned hyper used;
    DeviceNumbers device;
    unsigned hyper volume;
    unsigned hyper file;
    Time accessed;
    Time modified;
    Time changed;
};

/* A client whose cache has the state `before` knows that only its own call has changed the file. */
struct Before { unsigned hyper size; Time modified; Time changed; };
struct Transition { Before *before; Attributes *after; };

enum TimeSource { UNCHANGED = 0, SERVER = 1, CLIENT = 2 };
union NewTime switch (TimeSource source) {
    case UNCHANGED: void;
    case SERVER: void;
    case CLIENT: Time time;
};

struct NewAttributes {
    unsigned *mode;
    unsigned *uid;
    unsigned *gid;
    unsigned hyper *size;
    NewTime accessed;
    NewTime modified;
};

struct Place { FileHandle directory; Name name; };
struct Span { FileHandle file; unsigned hyper offset; unsigned count; };

union GetattrResult switch (Status status) { case OK: Attributes attributes; default: void; };

struct SetattrArguments { FileHandle file; NewAttributes attributes; Time *guard; };
struct ChangeResult { Status status; Transition transition; };

struct Found { FileHandle file; Attributes *attributes; Attributes *directory; };
union LookupResult switch (Status status) { case OK: Found found; default: Attributes *directory; };

const ACCESS_READ = 1;
const ACCESS_LOOKUP = 2;
const ACCESS_MODIFY = 4;
const ACCESS_EXTEND = 8;
const ACCESS_DELETE = 16;
const ACCESS_EXECUTE = 32;
struct AccessArguments { FileHandle file; unsigned wanted; };
struct Granted { Attributes *attributes; unsigned granted; };
union AccessResult switch (Status status) { case OK: Granted granted; default: Attributes *file; };

struct Target { Attributes *attributes; Name target; };
union ReadlinkResult switch (Status status) { case OK: Target target; default: Attributes *file; };

struct Content { Attributes *attributes; unsigned count; bool is_end; opaque data<>; };
union ReadResult switch (Status status) { case OK: Content content; default: Attributes *file; };

enum Stability { UNSTABLE = 0, DATA_SYNC = 1, FILE_SYNC = 2 };
struct WriteArguments { Span span; Stability stability; opaque data<>; };
struct Written { Transition transition; unsigned count; Stability stability; Verifier verifier; };
union WriteResult switch (Status status) { case OK: Written written; default: Transition file; };

enum CreateMode { UNCHECKED = 0, GUARDED = 1, EXCLUSIVE = 2 };
union How switch (CreateMode mode) {
    case UNCHECKED: NewAttributes unchecked;
    case GUARDED: NewAttributes guarded;
    case EXCLUSIVE: Verifier verifier;
};
struct CreateArguments { Place place; How how; };
struct MkdirArguments { Place place; NewAttributes attributes; };
struct SymlinkArguments { Place place; NewAttributes attributes; Name target; };
struct Device { NewAttributes attributes; DeviceNumbers numbers; };
union Node switch (FileType kind) {
    case BLOCK: Device block;
    case CHARACTER: Device character;
    case SOCKET: NewAttributes socket;
    case FIFO: NewAttributes fifo;
    default: void;
};
struct MknodArguments { Place place; Node node; };
struct Created { FileHandle *file; Attributes *attributes; Transition directory; };
union CreateResult switch (Status status) {
    case OK: Created created;
    default: Transition directory;
};

struct RenameArguments { Place from; Place to; };
struct RenameResult { Status status; Transition from; Transition to; };

struct LinkArguments { FileHandle file; Place place; };
struct LinkResult { Status status; Attributes *file; Transition directory; };

struct Position { FileHandle directory; unsigned hyper cookie; Verifier verifier; };
struct ReaddirArguments { Position position; unsigned max_bytes; };
struct Entry { unsigned hyper file; Name name; unsigned hyper cookie; Entry *next; };
struct Listing { Attributes *directory; Verifier verifier; Entry *entries; bool is_end; };
union ReaddirResult switch (Status status) {
    case OK: Listing listing;
    default: Attributes *directory;
};

struct ReaddirplusArguments { Position position; unsigned max_name_bytes; unsigned max_bytes; };
struct FullEntry {
    unsigned hyper file;
    Name name;
    unsigned hyper cookie;
    Attributes *attributes;
    FileHandle *handle;
    FullEntry *next;
};
struct FullListing { Attributes *directory; Verifier verifier; FullEntry *entries; bool is_end; };
union ReaddirplusResult switch (Status status) {
    case OK: FullListing listing;
    default: Attributes *directory;
};

struct Amounts { unsigned hyper total; unsigned hyper free; unsigned hyper available; };
struct Usage { Attributes *attributes; Amounts bytes; Amounts files; unsigned constant_seconds; };
union FsstatResult switch (Status status) { case OK: Usage usage; default: Attributes *file; };

const HAS_LINKS = 1;
const HAS_SYMLINKS = 2;
const IS_HOMOGENEOUS = 8;
const CAN_SET_TIME = 16;
struct TransferSizes { unsigned maximum; unsigned preferred; unsigned multiple; };
struct Capabilities {
    Attributes *attributes;
    TransferSizes read;
    TransferSizes write;
    unsigned preferred_listing;
    unsigned hyper max_file_size;
    Time precision;
    unsigned properties;
};
union FsinfoResult switch (Status status) {
    case OK: Capabilities capabilities;
    default: Attributes *file;
};

struct NameRules {
    Attributes *attributes;
    unsigned max_links;
    unsigned max_name;
    bool refuses_long_names;
    bool restricts_chown;
    bool ignores_case;
    bool preserves_case;
};
union PathconfResult switch (Status status) {
    case OK: NameRules rules;
    default: Attributes *file;
};

struct Committed { Transition transition; Verifier verifier; };
union CommitResult switch (Status status) {
    case OK: Committed committed;
    default: Transition file;
};

program NFS_PROGRAM {
    version NFS_V3 {
        void NFSPROC3_NULL(void) = 0;
        GetattrResult NFSPROC3_GETATTR(FileHandle) = 1;
        ChangeResult NFSPROC3_SETATTR(SetattrArguments) = 2;
        LookupResult NFSPROC3_LOOKUP(Place) = 3;
        AccessResult NFSPROC3_ACCESS(AccessArguments) = 4;
        ReadlinkResult NFSPROC3_READLINK(FileHandle) = 5;
        ReadResult NFSPROC3_READ(Span) = 6;
        WriteResult NFSPROC3_WRITE(WriteArguments) = 7;
        CreateResult NFSPROC3_CREATE(CreateArguments) = 8;
        CreateResult NFSPROC3_MKDIR(MkdirArguments) = 9;
        CreateResult NFSPROC3_SYMLINK(SymlinkArguments) = 10;
        CreateResult NFSPROC3_MKNOD(MknodArguments) = 11;
        ChangeResult NFSPROC3_REMOVE(Place) = 12;
        ChangeResult NFSPROC3_RMDIR(Place) = 13;
        RenameResult NFSPROC3_RENAME(RenameArguments) = 14;
        LinkResult NFSPROC3_LINK(LinkArguments) = 15;
        ReaddirResult NFSPROC3_READDIR(ReaddirArguments) = 16;
        ReaddirplusResult NFSPROC3_READDIRPLUS(ReaddirplusArguments) = 17;
        FsstatResult NFSPROC3_FSSTAT(FileHandle) = 18;
        FsinfoResult NFSPROC3_FSINFO(FileHandle) = 19;
        PathconfResult NFSPROC3_PATHCONF(FileHandle) = 20;
        CommitResult NFSPROC3_COMMIT(Span) = 21;
    } = 3;
} = 100003;

/* The errors of MOUNT are some of those of NFS, with the same numbers. */
typedef string MountPath<1024>;
struct Mounted { FileHandle directory; unsigned flavors<>; };
union MountResult switch (Status status) { case OK: Mounted mounted; default: void; };

struct MountEntry { Name client; MountPath path; MountEntry *next; };
struct Mounts { MountEntry *all; };

struct Group { Name name; Group *next; };
struct ExportEntry { MountPath path; Group *groups; ExportEntry *next; };
struct ExportList { ExportEntry *all; };

program MOUNT_PROGRAM {
    version MOUNT_V3 {
        void MOUNTPROC3_NULL(void) = 0;
        MountResult MOUNTPROC3_MNT(MountPath) = 1;
        Mounts MOUNTPROC3_DUMP(void) = 2;
        void MOUNTPROC3_UMNT(MountPath) = 3;
        void MOUNTPROC3_UMNTALL(void) = 4;
        ExportList MOUNTPROC3_EXPORT(void) = 5;
    } = 3;
} = 100005;

/* The protocol for POSIX ACLs that Solaris and Linux share. A list has its count even if the client
   has not asked for its entries. */
const ACL_ACCESS = 1;
const ACL_DEFAULT = 4;
struct AclEntry { unsigned tag; unsigned id; unsigned permissions; };
struct AclList { unsigned count; AclEntry entries<1024>; };
struct Acls { unsigned parts; AclList access; AclList defaults; };

struct GetaclArguments { FileHandle file; unsigned parts; };
struct FoundAcls { Attributes *attributes; Acls acls; };
union GetaclResult switch (Status status) { case OK: FoundAcls found; default: Attributes *file; };

struct SetaclArguments { FileHandle file; Acls acls; };
struct SetaclResult { Status status; Attributes *attributes; };

program ACL_PROGRAM {
    version ACL_V3 {
        void ACLPROC3_NULL(void) = 0;
        GetaclResult ACLPROC3_GETACL(GetaclArguments) = 1;
        SetaclResult ACLPROC3_SETACL(SetaclArguments) = 2;
    } = 3;
} = 100227;

/* The part of the port mapper (RFC 1833) by which clients find these programs. */
const TCP = 6;
const UDP = 17;
struct Mapping { unsigned number; unsigned release; unsigned protocol; unsigned port; };

program PORTMAP_PROGRAM {
    version PORTMAP_V2 {
        void PMAPPROC_NULL(void) = 0;
        bool PMAPPROC_SET(Mapping) = 1;
        bool PMAPPROC_UNSET(Mapping) = 2;
        unsigned PMAPPROC_GETPORT(Mapping) = 3;
    } = 2;
} = 100000;
