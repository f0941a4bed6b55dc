/* Preloaded into CPython, this sums the CPU time of threads while they hold the GIL, and counts its releases.
   CPython signals one condition when it drops the GIL, and another when it has taken it. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <time.h>

static pthread_cond_t *dropped, *taken;
static __thread pthread_cond_t *last;
static __thread long long since;
long long gil_nanoseconds, gil_releases; /* changed only under the GIL's own mutex */

static long long now(void) {
    struct timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return t.tv_sec * 1000000000LL + t.tv_nsec;
}

/* Call through ctypes.CDLL, which has just dropped the GIL. In CPython's _gil_runtime_state, that condition is
   followed by its mutex, and then by the other condition. */
void gil_find(void) {
    dropped = last;
    taken = (pthread_cond_t *)((char *)dropped + sizeof(pthread_cond_t) + sizeof(pthread_mutex_t));
}

int pthread_cond_signal(pthread_cond_t *condition) {
    static int (*real)(pthread_cond_t *);
    if (!real) real = dlsym(RTLD_NEXT, "pthread_cond_signal");
    last = condition;
    if (condition == dropped && since) {
        gil_nanoseconds += now() - since;
        gil_releases++;
        since = 0;
    }
    int result = real(condition);
    if (condition == taken) since = now();
    return result;
}
