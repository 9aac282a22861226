// Decides whether two checkouts are the same Compose project.

import type { Meta } from "../../gen/objects.ts";
import type { GitLocation, ProjectIdentity, StackProject } from "../../gen/stack-projects.ts";

export type NormalizedStackProject = StackProject & { readonly meta: Meta };

/** Applies to each list in a GitLocation. */
export const REMOTES_MAX = 16;
export const REMOTE_LENGTH_MAX = 512;
/** Stands for any path on a node in ServiceOutline.mounts, because `~` and `${PWD}` differ between checkouts. */
export const NODE_PATH = "/";

/**
 * A stored remote outranks the path, because a CI runner checks out unrelated repositories at one path. Without one, the
 * path also identifies a project that has gained a remote since.
 */
export function isSameProject({ stored, other }: Readonly<Record<"stored" | "other", ProjectIdentity>>): boolean {
  if (stored.git === undefined) return stored.host === other.host && stored.path === other.path;
  if (other.git === undefined || !isOneLocation([stored.git, other.git])) return false;
  // Unrelated repositories can include the same submodule.
  if (stored.superproject === undefined || other.superproject === undefined) return true;
  return isOneLocation([stored.superproject, other.superproject]);
}

/** Two repositories that share only an `upstream` may have started from one template, so one's origin must be shared. */
function isOneLocation([a, b]: readonly [GitLocation, GitLocation]): boolean {
  const remotesOfB = [...b.origins, ...b.otherRemotes];
  const isRelated =
    a.origins.some((url) => remotesOfB.includes(url)) || b.origins.some((url) => a.otherRemotes.includes(url));
  return isRelated && a.subdirectory === b.subdirectory;
}

export function describeProject({ git, host, path, superproject }: ProjectIdentity): string {
  if (git === undefined) return `${path} on ${host}`;
  return describeLocation(git) + (superproject === undefined ? "" : ` as ${describeLocation(superproject)}`);
}

function describeLocation({ origins: [origin = ""], subdirectory }: GitLocation): string {
  return subdirectory === "" ? origin : `${subdirectory} in ${origin}`;
}
