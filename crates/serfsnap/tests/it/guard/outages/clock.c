// A library for LD_PRELOAD that moves the clocks of a program ahead: by an hour for each byte of the file $CLOCK_FILE.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <linux/futex.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>

static time_t seconds_ahead(void) {
    struct stat file;
    return stat(getenv("CLOCK_FILE"), &file) == 0 ? file.st_size * 3600 : 0;
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    int (*real)(clockid_t, struct timespec *) = dlsym(RTLD_NEXT, "clock_gettime");
    int result = real(clock, now);
    now->tv_sec += seconds_ahead();
    return result;
}

// A thread that waits gives the kernel a deadline on the moved clock, which must be moved back.
long syscall(long number, ...) {
    long (*real)(long, ...) = dlsym(RTLD_NEXT, "syscall");
    long words[6];
    va_list arguments;
    va_start(arguments, number);
    for (int at = 0; at < 6; at++) {
        words[at] = va_arg(arguments, long);
    }
    va_end(arguments);

    struct timespec deadline;
    if (number == SYS_futex && ((int)words[1] & FUTEX_CMD_MASK) == FUTEX_WAIT_BITSET && words[3] != 0) {
        deadline = *(struct timespec *)words[3];
        time_t ahead = seconds_ahead();
        deadline.tv_sec = deadline.tv_sec > ahead ? deadline.tv_sec - ahead : 0;
        words[3] = (long)&deadline;
    }
    return real(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}
