/* Runs an OCI createContainer hook: a host program, in the container's namespaces but still with the host's root. */
#ifndef TSSWARM_HOOK_H
#define TSSWARM_HOOK_H

#include "../common/error.h"
#include "../common/plan.h"

/* Waits for the hook. It fails unless the hook exits with 0 in time, and then includes the start of its output. */
int hook_run(int root, const struct record *record, struct error *err);

#endif
