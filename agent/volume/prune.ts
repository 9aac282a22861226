// Pruning on a node of a cluster: a volume that a service names is kept, although no container uses it at the moment.

import { SwarmError } from "../../proto/base/errors.ts";
import type { PruneVolumesResponse } from "../../proto/gen/local.ts";
import { type LocalVolumes, type Volume, isAnonymous } from "./local.ts";
import type { VolumeReporter } from "./reporter.ts";

/** Volumes asked about at a time, just before they are removed, so that the answer is still true. */
const BATCH = 50;

export type ClusterLink = Pick<VolumeReporter, "flush" | "isConnected" | "needed">;

/**
 * Yields what was removed. If the leader cannot say what is needed, only anonymous volumes are removed; the prune then ends with
 * Unavailable, or with a warning if the leader is of an older release.
 */
export async function* pruneUnneeded(
  { cluster, volumes }: { readonly cluster: ClusterLink; readonly volumes: LocalVolumes },
  isWanted: (volume: Volume) => boolean,
  signal: AbortSignal,
): AsyncGenerator<PruneVolumesResponse, void, undefined> {
  const unused = volumes.list().filter((volume) => volume.containers === 0 && isWanted(volume));
  // Anonymous volumes are not worth waiting for a leader, although a service can name one too.
  let unknown: string | undefined = cluster.isConnected || !unused.every(isAnonymous) ? undefined : "no leader";
  let kept = 0;
  for (let from = 0; from < unused.length; from += BATCH) {
    const batch = unused.slice(from, from + BATCH);
    const answer = unknown ?? (await cluster.needed(namesOf(batch), signal));
    const needed = typeof answer === "string" ? namesOf(batch.filter((each) => !isAnonymous(each))) : answer;
    if (typeof answer === "string") {
      unknown = answer;
      kept += needed.length;
    }
    const doomed = new Set(namesOf(batch).filter((name) => !needed.includes(name)));
    yield* volumes.prune((volume) => doomed.has(volume.name) && isWanted(volume), signal);
  }
  if (kept === 0) return;
  const what = `${kept} named ${kept === 1 ? "volume was" : "volumes were"} not pruned`;
  const remedy = 'remove volumes by name with "tsswarm volume rm"';
  if (unknown === "no leader")
    throw new SwarmError(
      "Unavailable",
      `${what}: no manager answered which volumes the services need; try again later, or ${remedy}`,
    );
  const warning = `${what}: the leader is older than 0.3.0 and cannot say which volumes the services need; upgrade the managers, or ${remedy}`;
  yield { name: "", sizeBytes: 0, warning };
}

function namesOf(volumes: readonly Volume[]): readonly string[] {
  return volumes.map(({ name }) => name);
}
