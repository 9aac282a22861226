#define _GNU_SOURCE
#include "manifest.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include "../common/util.h"
#include "copy.h"

/* Leaves room for the prefix that rsync adds to a path, and for the suffix of its temporary files. */
#define PATH_BYTES_MAX (PATH_MAX - 32)
/* Two changes this close together can have the same ctime. */
#define GRANULARITY_S 1
#define HOLE_BYTES_MIN 4096
#define FNV_BASIS 0xcbf29ce484222325u
#define FNV_PRIME 0x100000001b3u

struct set {
    const char **items;
    size_t count;
};

struct walk {
    enum { MEASURE, SCAN, PRUNE } mode;
    /* File systems in memory never update the ctime for a write through mmap. */
    bool has_reliable_ctime;
    struct set unchanged, renamed;
    uint64_t bytes, allocated, entries, sparse, digest;
    char path[PATH_MAX + NAME_MAX + 2];
    struct error *err;
};

struct level {
    struct walk *walk;
    int dir;
    size_t length; /* of its path, with the final slash */
    bool is_renamed;
};

static int compare(const void *a, const void *b) { return strcmp(*(const char *const *)a, *(const char *const *)b); }

static void sort(struct set *set) { qsort(set->items, set->count, sizeof *set->items, compare); }

static bool has(const struct set *set, const char *item) {
    return bsearch(&item, set->items, set->count, sizeof *set->items, compare) != NULL;
}

static uint64_t hash(uint64_t value, const char *text) {
    for (; *text != '\0'; text++)
        value = (value ^ (unsigned char)*text) * FNV_PRIME;
    return value;
}

static bool is_listed(const struct walk *walk, const struct stat *st) {
    /* Adding or removing an entry sets both times, and a rename sets only the ctime. */
    if (S_ISDIR(st->st_mode))
        return st->st_ctim.tv_sec != st->st_mtim.tv_sec || st->st_ctim.tv_nsec != st->st_mtim.tv_nsec;
    return walk->has_reliable_ctime && imaxabs(time(NULL) - st->st_ctim.tv_sec) > GRANULARITY_S;
}

/*
 * A write sets the ctime when it begins, and holds the inode's lock until it ends. ext4 and btrfs take that lock to seek
 * data, and XFS to read. At the end of the file, neither needs the disk.
 */
static bool await_writes(int dir, const char *name, const struct stat *st) {
    char byte;
    if (!S_ISREG(st->st_mode) || st->st_size == 0)
        return true;
    cleanup_close int fd = openat(dir, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    return fd >= 0 && (lseek(fd, st->st_size, SEEK_DATA) >= 0 || errno == ENXIO) &&
           pread(fd, &byte, 1, st->st_size) >= 0;
}

static void count(struct walk *walk, int dir, const char *name, const struct stat *st) {
    char record[128];
    uint64_t links = S_ISDIR(st->st_mode) || st->st_nlink == 0 ? 1 : st->st_nlink;
    snprintf(record, sizeof record, "%c:%jx:%jx:%jx.%lx:%jx", S_ISDIR(st->st_mode) ? 'd' : 'f', (uintmax_t)st->st_dev,
             (uintmax_t)st->st_ino, (uintmax_t)st->st_ctim.tv_sec, (unsigned long)st->st_ctim.tv_nsec,
             (uintmax_t)st->st_size);
    walk->bytes += S_ISREG(st->st_mode) ? (uint64_t)st->st_size / links : 0;
    walk->allocated += (uint64_t)st->st_blocks * 512 / links;
    walk->entries++;
    walk->sparse += S_ISREG(st->st_mode) && st->st_size - st->st_blocks * 512 >= HOLE_BYTES_MIN;
    walk->digest += hash(hash(FNV_BASIS, record), walk->path);
    if (walk->mode == SCAN && walk->path[0] != '\0' && is_listed(walk, st) && await_writes(dir, name, st))
        printf("%s %s%c", record, walk->path, '\0');
}

/* Returns 1 to stop the walk. An entry that was removed or replaced meanwhile is no failure. */
static int failed(struct walk *walk, const char *what) {
    if (errno == ENOENT || errno == ENOTDIR || errno == ELOOP)
        return 0;
    error_make(walk->err, errno, "%s /%.300s", what, walk->path);
    return 1;
}

static int visit(const char *name, void *context) {
    const struct level *level = context;
    struct walk *walk = level->walk;
    struct stat st;
    size_t length = (size_t)(stpcpy(walk->path + level->length, name) - walk->path);
    errno = ENAMETOOLONG;
    if (length > (walk->mode == PRUNE ? PATH_MAX : PATH_BYTES_MAX) ||
        fstatat(level->dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
        return failed(walk, "reading");
    if (!S_ISDIR(st.st_mode) && walk->mode == PRUNE && (level->is_renamed || !has(&walk->unchanged, walk->path)))
        return unlinkat(level->dir, name, 0) < 0 ? failed(walk, "removing") : 0;
    count(walk, level->dir, name, &st);
    if (!S_ISDIR(st.st_mode))
        return 0;
    cleanup_close int dir = openat(level->dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    struct level inner = {.walk = walk, .dir = dir, .length = length + 1};
    inner.is_renamed = walk->mode == PRUNE && (level->is_renamed || has(&walk->renamed, walk->path));
    walk->path[length] = '/';
    int result = dir < 0 ? -1 : each_name(dir, visit, &inner);
    walk->path[length] = '\0';
    if (result == 0 && walk->mode == PRUNE && walk->unchanged.count == 0 &&
        unlinkat(level->dir, name, AT_REMOVEDIR) == 0)
        walk->entries--;
    return result < 0 ? failed(walk, "reading") : result;
}

static int run(struct walk *walk, const char *path, struct error *err) {
    struct stat st;
    struct statfs fs;
    cleanup_close int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0 || fstat(dir, &st) < 0 || fstatfs(dir, &fs) < 0)
        return error_make(err, errno, "reading %s", path);
    walk->err = err;
    walk->has_reliable_ctime = fs.f_type != TMPFS_MAGIC && fs.f_type != RAMFS_MAGIC;
    count(walk, dir, ".", &st);
    int result = each_name(dir, visit, &(struct level){.walk = walk, .dir = dir});
    if (result > 0)
        return -1;
    if (result < 0 || fflush(stdout) != 0 || ferror(stdout))
        return error_make(err, errno, "listing %s", path);
    fprintf(stderr, "%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIx64 "\n", walk->bytes, walk->allocated,
            walk->entries, walk->sparse, walk->digest);
    return 0;
}

/* The memory is never freed, because the process exits soon afterwards. A missing manifest is empty. */
static int load(const char *path, struct set *records, struct error *err) {
    struct stat st = {0};
    cleanup_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 ? errno != ENOENT : fstat(fd, &st) < 0)
        return error_make(err, errno, "reading %s", path);
    size_t size = (size_t)st.st_size, total = 0;
    const char *text = size == 0 ? "" : mmap(NULL, size, PROT_READ, MAP_PRIVATE, fd, 0);
    if (text == MAP_FAILED)
        return error_make(err, errno, "reading %s", path);
    if (size > 0 && text[size - 1] != '\0')
        return error_make(err, 0, "the list of files is truncated");
    for (const char *at = text; at < text + size; at += strlen(at) + 1, total++)
        if (strspn(at, "0123456789abcdef:.") < sizeof "f:0:0:0.0:0" - 1 || strchr(at, ' ') == NULL)
            return error_make(err, 0, "the list of files is invalid");
    if ((records->items = calloc(total + 1, sizeof *records->items)) == NULL)
        return error_make(err, errno, "reading %s", path);
    for (const char *at = text; at < text + size; at += strlen(at) + 1)
        records->items[records->count++] = at;
    sort(records);
    return 0;
}

int manifest_measure(char **args, struct error *err) { return run(&(struct walk){.mode = MEASURE}, args[0], err); }

int manifest_scan(char **args, struct error *err) { return run(&(struct walk){.mode = SCAN}, args[0], err); }

int manifest_prune(char **args, struct error *err) {
    struct set old = {0}, new = {0};
    if (load(args[1], &old, err) < 0 || load(args[2], &new, err) < 0)
        return -1;
    /* The unchanged paths overwrite the records that have been read. */
    struct walk walk = {.mode = PRUNE, .unchanged.items = new.items};
    if ((walk.renamed.items = calloc(new.count + 1, sizeof *new.items)) == NULL)
        return error_make(err, errno, "comparing the lists of files");
    for (size_t i = 0; i < new.count; i++) {
        const char *record = new.items[i], *path = strchr(record, ' ') + 1;
        if (record[0] == 'f' && has(&old, record))
            walk.unchanged.items[walk.unchanged.count++] = path;
        else if (record[0] == 'd' && !has(&old, record))
            walk.renamed.items[walk.renamed.count++] = path;
    }
    sort(&walk.unchanged);
    sort(&walk.renamed);
    return run(&walk, args[0], err);
}
