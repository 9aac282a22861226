/* A container's files for the daemon to read and write, whether or not it runs. The process that shows them does
 * nothing else: its root is the container's with volumes and binds, its working directory the same without mounts. */
#ifndef TSSWARM_VIEW_H
#define TSSWARM_VIEW_H

#include "error.h"
#include "plan.h"

/* Of the mount namespace at `path`, but for /proc and /sys, which hold no files. */
int view_running(const char *path, struct error *err);
/* Of the root that the plan describes. */
int view_stopped(const struct plan *plan, struct error *err);

#endif
