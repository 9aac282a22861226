/*
 * Exposes a running or stopped container's files to the daemon through an idle process. Its root is the container's
 * root with volumes and bind mounts, and its working directory is the same root without them.
 */
#ifndef TSSWARM_VIEW_H
#define TSSWARM_VIEW_H

#include "../common/error.h"
#include "../common/plan.h"

/* Exposes the mount namespace at `path`, without /proc and /sys. */
int view_running(const char *path, struct error *err);
/* Exposes the root that the plan describes. */
int view_stopped(const struct plan *plan, struct error *err);

#endif
