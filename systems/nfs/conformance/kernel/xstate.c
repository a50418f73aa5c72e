/* Lets User-Mode Linux 6.1 run on processors with AMX. It is preloaded into the guest's kernel.
 *
 * That kernel keeps the extended registers of a process in a buffer of a fixed size. The host
 * accepts only a whole set, which is larger with AMX. So this pads the buffer with zeros: no program
 * of a guest uses the further registers.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <elf.h>
#include <stdarg.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/uio.h>

/* The registers of AMX end at 11,008 bytes. The host shortens a longer buffer to its own size. */
#define WHOLE_SIZE 16384

typedef long (*Ptrace)(enum __ptrace_request, pid_t, void *, void *);

static Ptrace original;

/* The stacks of the kernel are too small for a lookup, or for this buffer. It has one processor. */
static char whole[WHOLE_SIZE];

__attribute__((constructor)) static void find_original(void) {
    original = (Ptrace)dlsym(RTLD_NEXT, "ptrace");
}

long ptrace(enum __ptrace_request request, ...) {
    va_list arguments;
    va_start(arguments, request);
    pid_t process = va_arg(arguments, pid_t);
    void *address = va_arg(arguments, void *);
    void *data = va_arg(arguments, void *);
    va_end(arguments);

    if (request != PTRACE_SETREGSET || address != (void *)NT_X86_XSTATE) {
        return original(request, process, address, data);
    }
    const struct iovec *given = data;
    if (given->iov_len >= sizeof whole) {
        return original(request, process, address, data);
    }
    memcpy(whole, given->iov_base, given->iov_len);
    struct iovec padded = {whole, sizeof whole};
    return original(request, process, address, &padded);
}
