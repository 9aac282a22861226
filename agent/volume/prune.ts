// Prunes volumes on a cluster node. A volume that a service refers to is kept, even if no container currently uses it.

import { inBatches } from "../../proto/base/arrays.ts";
import { unavailable } from "../../proto/base/errors.ts";
import { plural } from "../../proto/base/text.ts";
import type { PruneVolumesResponse } from "../../proto/gen/local.ts";
import type { Remover } from "../../proto/gen/trashed-volumes.ts";
import { VOLUME_PAGE_MAX } from "../../proto/model/volume/volume.ts";
import type { RemovalRequest } from "./catalog.ts";
import { isPrunable, isRetained, isSpare } from "./copy-rules.ts";
import type { LocalVolumes, Volume } from "./local.ts";
import { isAnonymous } from "./record.ts";
import type { VolumeReporter } from "./reporter.ts";

/** Volumes are checked with the leader in batches just before removal, so that the response is still current. */
const BATCH = 50;

export type ClusterLink = Pick<VolumeReporter, "elsewhere" | "flush" | "isConnected" | "needed" | "superseded">;

/**
 * Yields the removed volumes. If the leader cannot say which are needed, only anonymous volumes are removed. The prune
 * then ends with Unavailable.
 */
export async function* pruneUnneeded(
  { cluster, remover, volumes }: Readonly<{ cluster: ClusterLink; volumes: LocalVolumes; remover: Remover }>,
  isWanted: (volume: Volume) => boolean,
  signal: AbortSignal,
): AsyncGenerator<PruneVolumesResponse, void, undefined> {
  const unused = volumes.list().filter((volume) => volume.containers === 0 && isPrunable(volume) && isWanted(volume));
  // Do not wait for a leader if all volumes are anonymous, although a service could refer to one.
  let unknown: string | undefined = cluster.isConnected || !unused.every(isAnonymous) ? undefined : "no leader";
  let kept = 0;
  for (const batch of inBatches(unused, BATCH)) {
    const answer = unknown ?? (await cluster.needed(namesOf(batch), signal));
    const needed = typeof answer === "string" ? namesOf(batch.filter((each) => !isAnonymous(each))) : answer;
    if (typeof answer === "string") {
      unknown = answer;
      kept += needed.length;
    }
    const doomed = new Set(namesOf(batch).filter((name) => !needed.includes(name)));
    const spare = namesOf(batch.filter((volume) => doomed.has(volume.name) && isSpare(volume)));
    const superseded = await cluster.superseded(spare, signal);
    const requestFor = (name: string): RemovalRequest => ({ remover, hasSuccessor: superseded.includes(name) });
    yield* volumes.prune((volume) => doomed.has(volume.name) && isWanted(volume), signal, requestFor);
  }
  if (kept === 0) return;
  const what = `${kept} named ${plural(kept, "volume was", "volumes were")} not pruned`;
  throw unavailable(
    `${what}: no manager is available to confirm which volumes the services need; try again later, or remove volumes by name with "tsswarm volume rm --local"`,
  );
}

/** Returns the names of the volumes that are needed although no container uses them, so that their space is not free. */
export async function retainedVolumes(
  { cluster, volumes }: { readonly cluster: ClusterLink; readonly volumes: LocalVolumes },
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const unused = volumes.list().filter(({ containers }) => containers === 0);
  const { kept = [], others = [] } = Object.groupBy(unused, (volume) => (isRetained(volume) ? "kept" : "others"));
  const names = namesOf(kept).slice();
  let isAnswering = true;
  // Without a session there may be no cluster, and a report of disk usage does not wait for one.
  for (const batch of inBatches(cluster.isConnected ? namesOf(others) : [], VOLUME_PAGE_MAX)) {
    const answer: readonly string[] | "no leader" = isAnswering ? await cluster.needed(batch, signal) : "no leader";
    isAnswering = answer !== "no leader";
    names.push(...(answer === "no leader" ? batch : answer));
  }
  return new Set(names);
}

function namesOf(volumes: readonly Volume[]): readonly string[] {
  return volumes.map(({ name }) => name);
}
