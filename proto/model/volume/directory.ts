// Directory volumes, which `tsswarm up` creates for a project's writable directories. Labels describe them, because
// labels follow the data through moves, replicas and backups.

/** The directory's path in the project: "./data". Mounts set it. */
export const DIRECTORY_LABEL = "tsswarm.directory";
/** `ProjectFiles.content` of the seed that last filled the volume. Its node sets it. */
export const SEED_LABEL = "tsswarm.directory.seed";
