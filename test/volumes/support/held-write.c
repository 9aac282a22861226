/* held-write FILE: overwrites the first page with zeros, in one write() that cannot finish until stdin is closed. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <pthread.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

static int faults;

static void *hold(void *unused) {
    struct uffd_msg fault;
    char byte;
    if (read(faults, &fault, sizeof fault) < 0 || write(1, "held\n", 5) < 0 || read(0, &byte, 1) < 0)
        _exit(1);
    close(faults);
    return unused;
}

int main(int argc, char **argv) {
    pthread_t holder;
    size_t length = (size_t)getpagesize();
    void *page = mmap(NULL, length, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    struct uffdio_register missing = {.range = {(unsigned long)page, length}, .mode = UFFDIO_REGISTER_MODE_MISSING};
    faults = (int)syscall(SYS_userfaultfd, 0);
    if (argc != 2 || ioctl(faults, UFFDIO_API, &(struct uffdio_api){.api = UFFD_API}) < 0 ||
        ioctl(faults, UFFDIO_REGISTER, &missing) < 0 || pthread_create(&holder, NULL, hold, NULL) != 0)
        return 1;
    return write(open(argv[1], O_WRONLY), page, length) != (ssize_t)length;
}
