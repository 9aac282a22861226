/* Sets sysctls in the container's namespaces. */
#ifndef TSSWARM_SYSCTL_H
#define TSSWARM_SYSCTL_H

#include "../common/error.h"
#include "../common/plan.h"
#include "../common/userns.h"

/* PLAN_SYSCTL. Writes through the container's /proc after verifying that it is procfs. */
int sysctl_set(int root, const struct record *record, const struct userns *userns, struct error *err);

#endif
