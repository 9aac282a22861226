/*
 * Manifests, which show whether a file changed between two passes of a copy. A manifest is a list of NUL-terminated
 * records "KIND:DEVICE:INODE:CTIME:SIZE PATH". KIND is "f" for anything but a directory, and "d" for a directory that
 * may have been renamed. Files whose next change might not alter their record are left out.
 *
 * Each function prints "BYTES ALLOCATED ENTRIES SPARSE DIGEST" on stderr. DIGEST changes with any entry's ctime.
 */
#ifndef TSSWARM_MANIFEST_H
#define TSSWARM_MANIFEST_H

#include "../common/error.h"

/* measure DIR */
int manifest_measure(char **args, struct error *err);

/* scan DIR: prints the manifest on stdout. It waits for writes in progress. */
int manifest_scan(char **args, struct error *err);

/*
 * prune DIR OLD NEW: deletes every file that lacks the same record in both manifests, and counts the rest. If no file
 * has one, the directories are deleted too.
 */
int manifest_prune(char **args, struct error *err);

#endif
