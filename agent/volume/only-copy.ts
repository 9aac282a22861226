// Keeps `volume rm` from guessing. Deleting only this node's copy would look as if the data were gone, and deleting all
// copies would take data that the user may not know about.

import { type SwarmError, preconditionError } from "../../proto/base/errors.ts";
import { shortList } from "../../proto/base/text.ts";
import { isExternal } from "./backends.ts";
import type { LocalVolumes } from "./local.ts";
import type { PluginVolume } from "./plugins/plugins.ts";
import type { ClusterLink } from "./prune.ts";
import { isAnonymous } from "./record.ts";

const HOSTS_MAX = 5;

/** Throws FailedPrecondition unless the leader confirms that no other node has a copy. */
export async function checkOnlyCopy(
  { cluster, volumes }: { readonly cluster: ClusterLink; readonly volumes: LocalVolumes },
  name: string,
  signal: AbortSignal,
): Promise<void> {
  const own = volumes.list().find((volume) => volume.name === name);
  // An anonymous volume has no other copy, and the data of other storage is not on any node.
  if (own !== undefined && (isAnonymous(own) || isExternal(own))) return;
  const hosts = await cluster.elsewhere(name, signal);
  if (hosts?.length === 0) return;
  const here = `"tsswarm volume rm --local ${name}" deletes only this node's copy`;
  const all = `"tsswarm volume rm --cluster ${name}" on a manager deletes all copies`;
  if (hosts === undefined)
    throw preconditionError(
      `remove ${name}: other nodes may have copies, and the leader is unavailable or not upgraded yet: ${here}`,
    );
  const others = shortList(hosts, HOSTS_MAX);
  throw preconditionError(
    own === undefined
      ? `remove ${name}: the volume is not on this node, but on ${others}: ${all}`
      : `remove ${name}: the volume also has a copy on ${others}: ${here}, and ${all}`,
  );
}

/**
 * A plugin may delete the data for all nodes, and knows only of this node's containers. Throws FailedPrecondition unless
 * the leader confirms that no service needs the volume.
 */
export async function checkPluginVolumeUnneeded(
  cluster: ClusterLink,
  { driver, name }: PluginVolume,
  signal: AbortSignal,
): Promise<void> {
  const needed = await cluster.needed([name], signal);
  if (needed !== "no leader" && !needed.includes(name)) return;
  const [problem, fix] =
    needed === "no leader"
      ? ["the leader is unavailable, so a service may still use it", "try again later"]
      : ["a service mounts it, or would after a rollback", "remove the service first"];
  throw preconditionError(`remove ${name}: ${problem}, and plugin ${driver} may delete the data for all nodes: ${fix}`);
}

/** A plugin's scope does not tell: many that store data elsewhere call it "local". */
export function notOnThisNode({ driver, name }: PluginVolume): SwarmError {
  return preconditionError(
    `remove ${name}: plugin ${driver} stores it, and cannot be told to delete only this node's copy: "tsswarm volume rm ${name}" removes it, which may delete the data for all nodes`,
  );
}
