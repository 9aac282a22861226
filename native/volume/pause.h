/* Takes snapshots while containers are paused, so that the length of the pause does not depend on the daemon. */
#ifndef TSSWARM_PAUSE_H
#define TSSWARM_PAUSE_H

#include "../common/error.h"

/*
 * paused MS [FILE]... -- [STEP LIVE DIR]...: freezes the cgroups, runs the steps of snapshot.h, and thaws the cgroups.
 * Each FILE is a cgroup.freeze or a freezer.state. After MS milliseconds it thaws anyway, and fails with ETIMEDOUT.
 * It prints the line "> resumed" after the thaw, and outlives its parent until then.
 */
int pause_for_snapshots(char **args, struct error *err);

#endif
