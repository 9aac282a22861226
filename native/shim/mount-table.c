#define _GNU_SOURCE
#include "mount-table.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The kernel writes a backslash only as the start of three octal digits. */
static char *unescape(char *text) {
    char *to = text;
    for (const char *from = text; *from != '\0';) {
        bool is_escape = *from == '\\';
        *to++ = is_escape ? (char)((from[1] & 7) << 6 | (from[2] & 7) << 3 | (from[3] & 7)) : *from;
        from += is_escape ? 4 : 1;
    }
    *to = '\0';
    return text;
}

/* Takes ownership of `line` if it succeeds. */
static int append(struct mount_table *table, char *line) {
    char *fields[6], *rest = line;
    for (size_t i = 0; i < 6; i++)
        if ((fields[i] = strsep(&rest, " ")) == NULL)
            return -1;
    struct mount_entry *entries = reallocarray(table->entries, table->count + 1, sizeof *entries);
    if (entries == NULL)
        return -1;
    table->entries = entries;
    entries[table->count++] = (struct mount_entry){
        .line = line,
        .id = strtoull(fields[0], NULL, 10),
        .device = fields[2],
        .root = fields[3],
        .path = unescape(fields[4]),
        .read_only = strncmp(fields[5], "ro", 2) == 0,
    };
    return 0;
}

void mount_table_keep(struct mount_table *table, const char *dir) {
    size_t length = dir == NULL || strcmp(dir, "/") == 0 ? 0 : strlen(dir), kept = 0;
    for (size_t i = 0; i < table->count; i++) {
        struct mount_entry entry = table->entries[i];
        if (dir == NULL || strncmp(entry.path, dir, length) != 0 ||
            (entry.path[length] != '/' && entry.path[length] != '\0')) {
            free(entry.line);
            continue;
        }
        entry.below = strcmp(entry.path, "/") == 0 ? "" : entry.path + length;
        table->entries[kept++] = entry;
    }
    table->count = kept;
}

int mount_table_read(struct mount_table *table, int proc, const char *dir, uint64_t top) {
    mount_table_keep(table, NULL);
    FILE *file = fdopen(openat(proc, "self/mountinfo", O_RDONLY | O_CLOEXEC), "r");
    if (file == NULL)
        return -1;
    char *line = NULL;
    for (size_t size = 0; getline(&line, &size, file) > 0 && append(table, line) == 0; size = 0)
        line = NULL;
    free(line);
    bool is_complete = feof(file);
    fclose(file);
    const struct mount_entry *found = mount_table_find(table, top);
    mount_table_keep(table, dir != NULL || found == NULL ? dir : found->path);
    return is_complete ? 0 : -1;
}

const struct mount_entry *mount_table_find(const struct mount_table *table, uint64_t id) {
    for (size_t i = 0; i < table->count; i++)
        if (table->entries[i].id == id)
            return &table->entries[i];
    return NULL;
}

bool mount_table_has_copy(const struct mount_table *table, const struct mount_entry *entry) {
    for (size_t i = 0; i < table->count; i++) {
        const struct mount_entry *each = &table->entries[i];
        if (strcmp(each->device, entry->device) == 0 && strcmp(each->below, entry->below) == 0 &&
            strcmp(each->root, entry->root) == 0)
            return true;
    }
    return false;
}

uint64_t mount_id_of(int fd) {
    struct statx found;
    /* FUSE answers other users only if they ask for no fields. The kernel always adds the ID. */
    return statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &found) < 0 ? UINT64_MAX : found.stx_mnt_id;
}
