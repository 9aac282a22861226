// Redirects mapped binds of Docker's data directory to this node's volumes and logs, each time a container is created.
// Invariant: they show nothing else in the state directory, and the logs are read-only. A writable bind of the volumes
// is still root on the node, because it can change any volume's options.

import { existsSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { dirname, join, posix } from "node:path";
import { invalid } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { WarningText } from "../../proto/base/warning.ts";
import { Mount, Mount_Type } from "../../proto/gen/specs.ts";
import { dockerPathOf, literalWarning } from "../../proto/model/volume/docker-paths.ts";
import { BOOKKEEPING_DIRS } from "../volume/local.ts";
import { followingHost } from "./spec/mounts.ts";

/** What there is of Docker on this node. */
export interface DockerHost {
  /** Docker's own directory of volumes, which remains when it is uninstalled. */
  readonly literalVolumes: string;
  hasDockerd(): boolean;
}

export interface DockerPaths extends DockerHost {
  /** The equivalents of Docker's directories of these names. */
  readonly volumes: string;
  readonly containers: string;
  /** A directory that stands for /var/lib/docker itself. It holds only the mount points of those two. */
  readonly root: string;
}

const PROGRAM_DIRS: readonly string[] = ["/usr/bin", "/usr/sbin", "/usr/local/bin", "/usr/local/sbin", "/opt/bin"];

const THIS_HOST: DockerHost = {
  literalVolumes: "/var/lib/docker/volumes",
  hasDockerd: () => PROGRAM_DIRS.some((dir) => existsSync(join(dir, "dockerd"))),
};

/** Returns a warning if this node does not redirect the mapped bind. */
export function whyLiteral(mount: Mount, host: DockerHost = THIS_HOST): WarningText | undefined {
  if (host.hasDockerd()) return literalWarning(mount, "dockerd is installed");
  const found = dockerPathOf(mount);
  if (found?.dir !== "volumes" || found.below === "") return undefined;
  const volume = join(host.literalVolumes, found.below.split("/")[0] ?? "");
  return existsSync(volume) ? literalWarning(mount, `${volume} exists`) : undefined;
}

function pathsIn(stateDir: string): DockerPaths {
  return {
    volumes: join(stateDir, "volumes"),
    containers: join(stateDir, "logs"),
    root: join(stateDir, "docker-root"),
    ...THIS_HOST,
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
  const paths = dockerPaths ?? pathsIn(dirname(containersDir));
  const mapped = new Set<Mount>();
  for (const mount of mounts.filter(({ bindMapped }) => bindMapped)) {
    const warning = whyLiteral(mount, paths);
    if (warning === undefined) mapped.add(mount);
    else logger.warn(warning);
  }
  if (mapped.size === 0) return mounts;
  for (const dir of ["volumes", "containers"]) await mkdir(join(paths.root, dir), { recursive: true, mode: 0o755 });
  await mkdir(paths.containers, { recursive: true, mode: 0o750 });
  const requested = new Set(mounts.map(({ target }) => posix.resolve(target)));
  const isFree = (dir: string): boolean => !requested.has(posix.resolve(dir));
  return mounts.flatMap((mount) => (mapped.has(mount) ? redirected(mount, { isFree, paths }) : mount));
}

/** The bind, and the mounts that it needs below it unless the container has its own there. */
function redirected(
  mount: Mount,
  context: { readonly paths: DockerPaths; readonly isFree: (target: string) => boolean },
): readonly Mount[] {
  const { isFree, paths } = context;
  const found = dockerPathOf(mount);
  if (found === undefined) return [mount];
  // The daemon writes to the logs' directories as root, and would follow a symlink that a container put there.
  const readOnly = mount.readOnly || found.dir !== "volumes";
  // The mounts below a slave cannot hide anything on the host.
  const bindPropagation = mount.bindPropagation.replace(/^r?(?:shared|slave)$/, "rslave");
  const written = { ...mount, bindPropagation, bindCreateSrc: false, readOnly };
  const bind = bindPropagation === "" ? followingHost(written) : written;
  const below = (name: string): string => posix.join(mount.target, name);
  if (found.dir === "root") {
    const parts = ["volumes", "containers"].filter((name) => isFree(below(name)));
    const binds = parts.map((name) => ({ ...mount, source: posix.join(mount.source, name), target: below(name) }));
    return [{ ...bind, source: paths.root }, ...binds.flatMap((each) => redirected(each, context))];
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
