/* Creates device nodes and symlinks in the container's root. */
#ifndef TSSWARM_DEVICES_H
#define TSSWARM_DEVICES_H

#include <stdbool.h>
#include <sys/stat.h>

#include "../common/error.h"
#include "../common/plan.h"

/* PLAN_DEVICE. Replaces an existing entry. */
int device_make(int root, const struct record *record, struct error *err);
/* PLAN_SYMLINK. Keeps an existing entry. */
int device_symlink(int root, const struct record *record, struct error *err);

bool is_null_device(const struct stat *st);

#endif
