/* The btrfs operations that each round of replication needs. The btrfs program takes longer to start than they do. */
#ifndef TSSWARM_SNAPSHOT_H
#define TSSWARM_SNAPSHOT_H

#include "../common/error.h"

/*
 * snapshots [STEP LIVE DIR]...: runs the steps in order, until one fails. LIVE and DIR are directories whose subvolume
 * is called "data".
 *   flush  Ensures that the next snapshot has every write that has completed so far. It ignores DIR.
 *   take   Creates DIR's as a snapshot of LIVE's. Fails with ENOTEMPTY if that contains other subvolumes.
 *   check  Fails with ESTALE unless DIR's is a snapshot of LIVE's with every write that has completed so far.
 */
int snapshot_steps(char **args, struct error *err);

/* btrfs-inspect DIR: prints "> ro|rw UUID RECEIVED_UUID" for DIR's subvolume. The last is zeros unless received. */
int snapshot_inspect(char **args, struct error *err);

/* btrfs-delete DIR: deletes DIR's subvolume. Its space returns later. */
int snapshot_delete(char **args, struct error *err);

/* btrfs-sync DIR: writes the file system to disk, and starts freeing the space of deleted subvolumes. */
int snapshot_commit(char **args, struct error *err);

#endif
