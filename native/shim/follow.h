/*
 * Keeps read-only binds in step with the host's mounts. A slave would get later mounts as they are, which is writable.
 * So such a bind is private, and a process of its own copies each later mount into it as read-only, and removes the
 * copy when the host unmounts it. An unresponsive file server blocks only that process.
 */
#ifndef TSSWARM_FOLLOW_H
#define TSSWARM_FOLLOW_H

#include "proc.h"

/* Notes the host's mounts before the container copies them, so that none stays that is unmounted meanwhile. */
void follow_prepare(const struct plan *plan);
/* Starts a process for each BIND_FOLLOWING, which ends with the container. Call it at the start barrier. */
int follow_binds(const struct plan *plan, const struct proc *container, struct error *err);

#endif
