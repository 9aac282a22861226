// Redirects mapped binds of Docker's data directory to this node's volumes and logs, each time a container is created.
// Invariant: nothing else in the state directory is reachable through them.

import { existsSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { dirname, join, posix } from "node:path";
import { invalid } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import { Mount, Mount_Type } from "../../proto/gen/specs.ts";
import { dockerPathOf, dockerdWarning } from "../../proto/model/volume/docker-paths.ts";
import { BOOKKEEPING_DIRS } from "../volume/local.ts";

export interface DockerPaths {
  /** The equivalents of Docker's directories of these names. */
  readonly volumes: string;
  readonly containers: string;
  /** A directory that stands for /var/lib/docker itself. It holds only the mount points of those two. */
  readonly root: string;
  hasDockerd(): boolean;
}

const PROGRAM_DIRS: readonly string[] = ["/usr/bin", "/usr/sbin", "/usr/local/bin", "/usr/local/sbin", "/opt/bin"];

export function isDockerdInstalled(): boolean {
  return PROGRAM_DIRS.some((dir) => existsSync(join(dir, "dockerd")));
}

function pathsIn(stateDir: string): DockerPaths {
  return {
    volumes: join(stateDir, "volumes"),
    containers: join(stateDir, "logs"),
    root: join(stateDir, "docker-root"),
    hasDockerd: isDockerdInstalled,
  };
}

/** Throws InvalidArgument if a source does not exist. */
export async function withDockerPaths(
  mounts: readonly Mount[],
  {
    dir: containersDir,
    dockerPaths,
    logger,
  }: { readonly dir: string; readonly dockerPaths?: DockerPaths | undefined; readonly logger: Logger },
): Promise<readonly Mount[]> {
  const mapped = mounts.filter(({ bindMapped }) => bindMapped);
  if (mapped.length === 0) return mounts;
  const paths = dockerPaths ?? pathsIn(dirname(containersDir));
  if (paths.hasDockerd()) {
    for (const mount of mapped) logger.warn(dockerdWarning(mount));
    return mounts;
  }
  for (const dir of ["volumes", "containers"]) await mkdir(join(paths.root, dir), { recursive: true, mode: 0o755 });
  await mkdir(paths.containers, { recursive: true, mode: 0o750 });
  const requested = new Set(mounts.map(({ target }) => posix.resolve(target)));
  const isFree = (dir: string): boolean => !requested.has(posix.resolve(dir));
  return mounts.flatMap((mount) => (mount.bindMapped ? redirected(mount, { isFree, paths }) : mount));
}

/** The bind, and the mounts that it needs below it unless the container has its own there. */
function redirected(
  mount: Mount,
  context: { readonly paths: DockerPaths; readonly isFree: (target: string) => boolean },
): readonly Mount[] {
  const { isFree, paths } = context;
  const found = dockerPathOf(mount);
  if (found === undefined) return [mount];
  // A slave sees volumes that are mounted later, and the mounts below it cannot hide anything on the host.
  const bindPropagation = mount.bindPropagation.endsWith("private") ? mount.bindPropagation : "rslave";
  const bind = { ...mount, bindPropagation, bindCreateSrc: false };
  const below = (name: string): string => posix.join(mount.target, name);
  if (found.dir === "root") {
    const parts = ["volumes", "containers"].filter((name) => isFree(below(name)));
    const binds = parts.map((name) => ({ ...mount, source: posix.join(mount.source, name), target: below(name) }));
    return [{ ...bind, source: paths.root, readOnly: true }, ...binds.flatMap((each) => redirected(each, context))];
  }
  const source = paths[found.dir];
  const hidden = found.dir === "volumes" ? BOOKKEEPING_DIRS : [];
  if (hidden.includes(found.below.split("/")[0] ?? "") || !existsSync(join(source, found.below)))
    throw invalid(
      `invalid mount config for type "bind": bind source path does not exist: ${mount.source}, which is ${join(source, found.below)} on this node`,
    );
  // As a subpath, so that a symlink in a volume cannot lead to other state.
  if (found.below !== "") return [{ ...bind, source, volumeSubpath: found.below }];
  const masks = hidden.filter((name) => existsSync(join(source, name)) && isFree(below(name)));
  return [
    { ...bind, source },
    ...masks.map((name) => Mount.create({ type: Mount_Type.TMPFS, target: below(name), readOnly: true })),
  ];
}
