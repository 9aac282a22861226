/* Folders copied with everything that makes files what they are: owners, modes, times, extended attributes,
 * links and holes. What is copied is hostile, and others may write to where it goes: names are looked up in open
 * folders, and no link is followed. */
#ifndef TSSWARM_COPY_H
#define TSSWARM_COPY_H

#include "../src/error.h"

/* Copies what the folder `from` holds into the folder `to`, and gives `to` its owner, mode, times and attributes. */
int copy_folder(int from, int to, struct error *err);

/* Gives the folder `to` the owner, mode, times and attributes of `from`. */
int folder_attributes(int from, int to, struct error *err);

/* Calls `visit` with each name in the folder until it returns other than 0, and returns that; -1 with errno when the
 * folder cannot be read. The folder is opened again, which makes an NFS client check its cache against the server. */
int each_name(int folder, int (*visit)(const char *name, void *context), void *context);

/* Removes the entry of the folder `dir`, with all below it. None is no error. */
int remove_entry(int dir, const char *name, struct error *err);

#endif
