/* Preload this to make programs believe that the machine has MOCK_CORES logical processors. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <sched.h>
#include <stdlib.h>
#include <unistd.h>

long sysconf(int name) {
    long (*real)(int) = (long (*)(int))dlsym(RTLD_NEXT, "sysconf");
    int counts_cores = name == _SC_NPROCESSORS_ONLN || name == _SC_NPROCESSORS_CONF;
    return counts_cores ? atol(getenv("MOCK_CORES")) : real(name);
}

int sched_getaffinity(pid_t pid, size_t bytes, cpu_set_t *mask) {
    CPU_ZERO_S(bytes, mask);
    for (long left = sysconf(_SC_NPROCESSORS_ONLN); left > 0; left--) CPU_SET_S(left - 1, bytes, mask);
    return 0;
}
