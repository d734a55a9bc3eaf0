/* Counts what a process allocates and copies. It is preloaded, and keeps both counts in the file $COUNTS_DIR/PID.
 *
 * Copies that the compiler has inlined are not counted; they are short. */

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* glibc's own functions, under names that this library does not replace. */
void *__libc_malloc(size_t);
void *__libc_calloc(size_t, size_t);
void *__libc_realloc(void *, size_t);
void *__libc_memalign(size_t, size_t);
void *__memmove_chk(void *, const void *, size_t, size_t);

struct counts {
    _Atomic uint64_t allocations, moved_bytes;
};

static struct counts before_start, *counts = &before_start;

__attribute__((constructor)) static void start(void) {
    char path[4096];
    snprintf(path, sizeof path, "%s/%d", getenv("COUNTS_DIR"), getpid());
    int file = open(path, O_RDWR | O_CREAT, 0600);
    if (file < 0 || ftruncate(file, sizeof *counts) != 0) abort();
    struct counts *shared = mmap(NULL, sizeof *counts, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (shared == MAP_FAILED) abort();
    counts = shared;
    close(file);
}

static void *counted(void *memory) {
    counts->allocations++;
    return memory;
}

void *malloc(size_t bytes) { return counted(__libc_malloc(bytes)); }
void *calloc(size_t items, size_t bytes) { return counted(__libc_calloc(items, bytes)); }
void *realloc(void *memory, size_t bytes) { return counted(__libc_realloc(memory, bytes)); }

int posix_memalign(void **memory, size_t alignment, size_t bytes) {
    *memory = counted(__libc_memalign(alignment, bytes));
    return *memory ? 0 : ENOMEM;
}

void *memmove(void *to, const void *from, size_t bytes) {
    counts->moved_bytes += bytes;
    return __memmove_chk(to, from, bytes, bytes);
}

void *memcpy(void *to, const void *from, size_t bytes) { return memmove(to, from, bytes); }
