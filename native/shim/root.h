/*
 * Builds the container's root from the plan's records and enters it with pivot_root. This runs in the container's mount
 * namespace, so the mounts are never visible or left behind on the host.
 */
#ifndef TSSWARM_ROOT_H
#define TSSWARM_ROOT_H

#include "../common/error.h"
#include "../common/plan.h"
#include "../common/userns.h"

/* Builds the root and returns an O_PATH descriptor for it. */
int root_build(const struct plan *plan, const struct userns *userns, struct error *err);
/* Makes `root` this process's "/" and detaches the old root. */
int root_enter(const struct plan *plan, int root, struct error *err);

#endif
