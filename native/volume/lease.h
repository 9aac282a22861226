/* Lets one node at a time fill a shared volume, so that the share needs room for one copy only. The lease is a folder
 * whose time its holder keeps changing; it needs neither a lock service nor equal clocks. A holder that stalls loses it
 * without knowing, so the files' safety does not rest on it (staging.h). */
#ifndef TSSWARM_LEASE_H
#define TSSWARM_LEASE_H

#include <sys/types.h>

#include "fill.h"

#define LEASE ".tsswarm-lease"

struct lease {
    pid_t renewer; /* 0: not held */
};

#define LEASE_NONE ((struct lease){0})

/* 1 when it is ours. When another node holds it, waits until that has released it or stopped renewing it, and
 * returns 0. */
int lease_take(const struct fill *fill, struct lease *lease, struct error *err);

/* Does nothing when it is not held. */
void lease_release(const struct fill *fill, struct lease *lease);

#endif
