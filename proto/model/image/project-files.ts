// Project files: a file or directory beside a Compose file, stored as an untagged image that belongs to one stack. They
// may hold secrets, so they never come from a registry and serve only as that stack's files.

/** The repository of every such image. Its domain is reserved, so no registry can have it. */
export const FILES_REPOSITORY = "tsswarm.invalid/project-files";
/** The image label that names the stack. */
export const FILES_STACK_LABEL = "tsswarm.project-files.stack";
/** The name of the file or directory in the image. */
export const FILES_ENTRY = "files";

export const FILES_BYTES_MAX: number = 10 * 2 ** 30;
export const FILES_ENTRIES_MAX = 500_000;
