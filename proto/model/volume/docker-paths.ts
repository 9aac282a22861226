// Decides which binds of Docker's data directory stand for tsswarm's volumes and logs, and explains it to the user.
// Specs store the path as written. Each node resolves it (agent/container/docker-paths.ts).

import { cleanPath } from "../../base/path.ts";
import { type WarningText, asWarning } from "../../base/warning.ts";
import { type ContainerSpec, type Mount, Mount_Type } from "../../gen/specs.ts";

/** The container label that chooses: "mapped" or "literal". A label can be set with any Docker client. */
export const DOCKER_PATHS_LABEL = "tsswarm.docker-paths";

const ROOT = "/var/lib/docker";
const SOCKET_DIRS: readonly string[] = ["/var/run", "/run"];

type Binds = Pick<ContainerSpec, "labels" | "mounts">;

/** Docker's data directory or a path in one of the two subdirectories that have an equivalent. */
export type DockerPath = { readonly dir: "root" } | { readonly dir: "volumes" | "containers"; readonly below: string };

const CONTENTS = {
  root: "volumes and container logs (read-only)",
  volumes: "volumes",
  containers: "container logs (read-only)",
} as const;

export function dockerPathOf(mount: Mount): DockerPath | undefined {
  const path = hostPathOf(mount);
  if (path === ROOT) return { dir: "root" };
  if (!path.startsWith(`${ROOT}/`)) return undefined;
  const [dir, ...below] = path.slice(ROOT.length + 1).split("/");
  return dir === "volumes" || dir === "containers" ? { dir, below: below.join("/") } : undefined;
}

/**
 * Returns the mounts with `bindMapped` decided. Without the label, a new bind is mapped, and one that `before` got from
 * an earlier release stays literal. Only setting the label maps that one: a label from before the upgrade must not
 * replace tasks at some later, unrelated update.
 */
export function withMappedBinds({ labels, mounts }: Binds, before?: Binds): readonly Mount[] {
  const choice = labels[DOCKER_PATHS_LABEL];
  const earlier = before?.labels[DOCKER_PATHS_LABEL] === "literal" ? [] : (before?.mounts ?? []);
  const literal = new Set(earlier.filter(({ bindMapped }) => !bindMapped).map(hostPathOf));
  const isRequested = choice === "mapped" && before?.labels[DOCKER_PATHS_LABEL] !== "mapped";
  const isMapped = (mount: Mount): boolean =>
    dockerPathOf(mount) !== undefined && (isRequested || (choice !== "literal" && !literal.has(hostPathOf(mount))));
  return mounts.map((mount) => ({ ...mount, bindMapped: isMapped(mount) }));
}

/** Says what a service's binds of Docker's paths will find on a node. */
export function dockerPathWarnings({ labels, mounts }: Binds): WarningText[] {
  const choice = labels[DOCKER_PATHS_LABEL];
  const ofBinds = choice === "literal" ? [] : mounts.flatMap((mount) => bindWarning(mount, choice) ?? []);
  return [...new Set([...labelWarnings(labels), ...ofBinds])];
}

export function labelWarnings(labels: Binds["labels"]): WarningText[] {
  const choice = labels[DOCKER_PATHS_LABEL] ?? "mapped";
  if (choice === "mapped" || choice === "literal") return [];
  return [asWarning("docker-path", `the label ${DOCKER_PATHS_LABEL} is ignored: it must be mapped or literal`)];
}

/** The warning for a mapped bind on a node where it is not redirected. */
export function literalWarning(mount: Mount, reason: string): WarningText {
  return asWarning(
    "docker-path",
    `bind mount ${hostPathOf(mount)} shows Docker's data and none of tsswarm's, because ${reason} on this node`,
  );
}

/** The warning for a bind that is redirected. */
export function mappedWarning(mount: Mount, exceptions = ""): WarningText {
  const contents = CONTENTS[dockerPathOf(mount)?.dir ?? "root"];
  return asWarning(
    "docker-path",
    `bind mount ${hostPathOf(mount)} gets tsswarm's ${contents}${exceptions}: to always bind the path itself, set the container label ${DOCKER_PATHS_LABEL}=literal`,
  );
}

function bindWarning(mount: Mount, choice: string | undefined): WarningText | undefined {
  const path = hostPathOf(mount);
  if (SOCKET_DIRS.includes(path))
    return asWarning(
      "docker-path",
      `bind mount ${path} has tsswarm's docker.sock only on nodes with the optional package tsswarm-docker: install it, or bind ${path}/docker.sock itself`,
    );
  const found = dockerPathOf(mount);
  if (found === undefined)
    return path.startsWith(`${ROOT}/`)
      ? asWarning("docker-path", `bind mount ${path} is Docker's own directory: tsswarm has no equivalent`)
      : undefined;
  if (mount.bindMapped) {
    const leftover = found.dir === "volumes" && found.below !== "" ? " or Docker's volume of that name" : "";
    return mappedWarning(mount, `, except on nodes that have dockerd${leftover}`);
  }
  const label = `the container label ${DOCKER_PATHS_LABEL}=mapped`;
  const fix = choice === "mapped" ? `remove ${label} and set it again` : `set ${label}`;
  return asWarning(
    "docker-path",
    `bind mount ${path} stays Docker's own directory, without tsswarm's ${CONTENTS[found.dir]}: to get those, ${fix}`,
  );
}

/** The normalized source. Empty unless it is a bind. */
function hostPathOf({ source, type }: Mount): string {
  return type === Mount_Type.BIND ? cleanPath(source) : "";
}
