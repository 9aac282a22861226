/*
 * Resolves paths in the container's root from outside it. Images and volumes are untrusted, so every step uses
 * RESOLVE_IN_ROOT, which keeps ".." and absolute or dangling symlinks from escaping.
 */
#ifndef TSSWARM_RESOLVE_H
#define TSSWARM_RESOLVE_H

#include "error.h"

enum resolve_create {
    RESOLVE_EXISTING,
    RESOLVE_MAKE_DIRECTORY, /* create missing components, the last one as a directory */
    RESOLVE_MAKE_FILE,      /* create missing components, the last one as an empty file */
};

/* Returns an O_PATH descriptor for `path` in `root`, or -1. err->status is ENOENT if the path does not exist. */
int resolve_path(int root, const char *path, enum resolve_create create, struct error *err);

/* Resolves the parent directory of `path`, creating it if needed, and points `name` at the last component. */
int resolve_parent(int root, const char *path, const char **name, struct error *err);

#endif
