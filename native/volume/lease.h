/*
 * Lets only one node at a time fill a shared volume, so that the share needs space for only one copy. The lease is a
 * directory whose mtime the holder keeps updating, so it needs no lock service or synchronized clocks. A stalled holder
 * loses it without noticing, so correctness does not depend on it (see staging.h).
 */
#ifndef TSSWARM_LEASE_H
#define TSSWARM_LEASE_H

#include <sys/types.h>

#include "fill.h"

#define LEASE ".tsswarm-lease"

struct lease {
    pid_t renewer; /* 0 if the lease is not held */
};

#define LEASE_NONE ((struct lease){0})

/* Returns 1 if the lease was acquired. If another node holds it, waits for its release or expiry and returns 0. */
int lease_take(const struct fill *fill, struct lease *lease, struct error *err);

/* Does nothing if the lease is not held. */
void lease_release(const struct fill *fill, struct lease *lease);

#endif
