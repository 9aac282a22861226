#define _GNU_SOURCE
#include "staging.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "../common/util.h"
#include "copy.h"
#include "lease.h"

/* agent/volume/content.ts also uses the name FILLED. */
#define FILLING ".tsswarm-filling"
#define FILLED ".tsswarm-filled"
#define DISCARDED ".tsswarm-discarded"
/* Deletion is retried because a node keeps writing to its discarded copy until it notices. */
#define DELETE_TRIES_MAX 5

static bool starts_with(const char *name, const char *prefix) { return strncmp(name, prefix, strlen(prefix)) == 0; }

static bool is_leftover(const char *name) {
    return starts_with(name, FILLING) || starts_with(name, DISCARDED) || strcmp(name, LEASE) == 0;
}

static int is_content(const char *name, void *context) {
    (void)context;
    return !is_leftover(name) && strcmp(name, FILLED) != 0;
}

static int unique_name(char name[STAGING_NAME_MAX], const char *prefix) {
    uint64_t number;
    if (getrandom(&number, sizeof number, 0) < 0)
        return -1;
    snprintf(name, STAGING_NAME_MAX, "%s-%016" PRIx64, prefix, number);
    return 0;
}

static int exists(int dir, const char *name) {
    struct stat st;
    /* Reopening the directory refreshes the NFS client's cache of its entries. */
    cleanup_close int fresh = openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fresh >= 0 && fstatat(fresh, name, &st, AT_SYMLINK_NOFOLLOW) == 0)
        return 1;
    return errno == ENOENT || errno == ESTALE ? 0 : -1;
}

static int find_leftover(const char *name, void *context) {
    (void)context;
    return is_leftover(name);
}

int staging_survey(const struct fill *fill, struct survey *found, struct error *err) {
    /* A listing is not a snapshot. "Empty" needs FILLED to be absent before it, and "complete" needs that after it. */
    int before = exists(fill->beside, FILLED);
    int content = before < 0 ? -1 : each_name(fill->data, is_content, NULL);
    int leftovers = content < 0 ? -1 : each_name(fill->beside, find_leftover, NULL);
    int after = leftovers < 0 ? -1 : exists(fill->beside, FILLED);
    *found = (struct survey){.has_content = content, .is_published = before || after, .has_leftovers = leftovers};
    return after < 0 ? error_make(err, errno, "reading the volume") : 0;
}

int staging_begin(const struct fill *fill, char name[STAGING_NAME_MAX], struct error *err) {
    strcpy(name, FILLING);
    if ((fill->shared && unique_name(name, FILLING) < 0) || mkdirat(fill->beside, name, 0755) < 0)
        return error_make(err, errno, "creating a directory in the volume");
    return open_directory(fill->beside, name, err);
}

int staging_publish(const struct fill *fill, const char *name, struct error *err) {
    return renameat(fill->beside, name, fill->beside, FILLED) < 0 ? error_make(err, errno, "renaming %s", name) : 0;
}

static int delete_discarded(const char *name, void *context) {
    const struct fill *fill = context;
    struct error ignored;
    for (int tries = 0; starts_with(name, DISCARDED) && tries < DELETE_TRIES_MAX; tries++)
        if (remove_entry(fill->beside, name, &ignored) == 0)
            break;
    return 0;
}

/* Succeeds if another node has already moved the entry. */
static int set_aside(const struct fill *fill, int dir, const char *name) {
    char aside[STAGING_NAME_MAX];
    return unique_name(aside, DISCARDED) < 0 || (renameat(dir, name, fill->beside, aside) < 0 && errno != ENOENT) ? -1
                                                                                                                  : 0;
}

int staging_discard(const struct fill *fill, const char *name) {
    if (set_aside(fill, fill->beside, name) < 0)
        return -1;
    each_name(fill->beside, delete_discarded, (void *)fill);
    return 0;
}

static int set_copy_aside(const char *name, void *context) {
    const struct fill *fill = context;
    return starts_with(name, FILLING) ? set_aside(fill, fill->beside, name) : 0;
}

struct move {
    const struct fill *fill;
    int from;
};

/* NFS does not support RENAME_NOREPLACE, so check for an existing entry there. */
static int move_entry(const char *name, void *context) {
    const struct move *move = context;
    int to = move->fill->data;
    struct stat st;
    if (renameat2(move->from, name, to, name, RENAME_NOREPLACE) == 0)
        return 0;
    if (errno == EEXIST || (errno == EINVAL && fstatat(to, name, &st, AT_SYMLINK_NOFOLLOW) == 0))
        return set_aside(move->fill, move->from, name);
    return errno == ENOENT && (renameat(move->from, name, to, name) == 0 || errno == ENOENT) ? 0 : -1;
}

int staging_complete(const struct fill *fill, struct error *err) {
    int published = exists(fill->beside, FILLED);
    if (published < 0 || each_name(fill->beside, set_copy_aside, (void *)fill) < 0)
        return error_make(err, errno, "discarding an unfinished copy in the volume");
    if (published) {
        cleanup_close int from = open_directory(fill->beside, FILLED, err);
        if (from < 0 || copy_dir_attributes(from, fill->data, err) < 0)
            return -1;
        /* The removal is not recursive. If the listing missed an entry, it fails and the next attempt moves it. */
        if (each_name(from, move_entry, &(struct move){.fill = fill, .from = from}) < 0 ||
            unlinkat(fill->beside, FILLED, AT_REMOVEDIR) < 0)
            return error_make(err, errno, "moving the copy into the volume");
    }
    each_name(fill->beside, delete_discarded, (void *)fill);
    return 0;
}
