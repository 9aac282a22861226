/* Builds the root file system of a confined program. */
#ifndef TSSWARM_CONFINE_ROOT_H
#define TSSWARM_CONFINE_ROOT_H

#include <stddef.h>

#include "../common/error.h"

/*
 * Replaces the root of the caller's own mount namespace with a read-only one that has only /proc, /tmp and `count`
 * entries. Each entry is three strings: KIND, SOURCE and TARGET. KIND is one of:
 *   ro, rw   Data. Mounts below SOURCE are left out, and its devices and programs cannot be used.
 *   system   Read-only programs and their configuration. Skipped if SOURCE does not exist.
 *   device   A device node.
 */
int confine_root(char **entries, size_t count, struct error *err);

#endif
