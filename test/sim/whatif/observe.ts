// Describes what a failure did, from the hosts' containers and disks. It shares no rule with the prediction.

import type { Task } from "../../../proto/gen/objects.ts";
import { VolumeDisk_State } from "../../../proto/gen/volumes.ts";
import { dataOf } from "../hosts.ts";
import type { Experiment } from "./experiment.ts";
import type { Finding } from "./findings.ts";

interface Volume {
  readonly name: string;
  readonly homeId: string;
  /** Only nodes that are up. */
  readonly replicaIds: readonly string[];
}

/** Cuts the nodes off, and lets the cluster settle. */
export async function observeCut(experiment: Experiment, cut: readonly string[]): Promise<readonly Finding[]> {
  const before = experiment.running();
  const volumes = volumesOf(experiment);
  await experiment.cut(cut);
  const after = experiment.running();
  const emptied = volumes.filter(({ homeId, name }) =>
    after.some((task) => uses(task, name) && task.nodeId !== homeId),
  );
  const findings: Finding[] = [];
  if (!experiment.hasLeader()) findings.push({ what: "quorum lost" });
  else if (experiment.world.machines.some(({ name, raftId }) => raftId !== undefined && cut.includes(name)))
    findings.push({ what: "quorum degraded" });
  for (const [name, had] of Map.groupBy(before, (task) => task.serviceName)) {
    const has = after.filter((task) => task.serviceName === name);
    const surviving = has.filter(({ id }) => had.some((task) => task.id === id));
    if (surviving.length === had.length) continue;
    const isIntact = has.length >= had.length && !emptied.some((volume) => has.some((task) => uses(task, volume.name)));
    const outcome = has.length === 0 ? "lost" : isIntact ? "recovers" : "degraded";
    findings.push({ what: `service ${outcome}`, name, tasks: [had.length, surviving.length, has.length] });
  }
  for (const volume of volumes) {
    const { homeId, name, replicaIds } = volume;
    const hasReplica = replicaIds.some((id) => !cut.includes(id));
    const left = hasReplica ? "a replica" : experiment.world.repository.list(name).length > 0 ? "a backup" : "no copy";
    if (cut.includes(homeId)) findings.push({ what: `volume lost with ${left}`, name });
    else if (replicaIds.some((id) => cut.includes(id)))
      findings.push({ what: hasReplica || !experiment.down.has(homeId) ? "volume degraded" : "volume lost", name });
    if (emptied.includes(volume)) findings.push({ what: "volume starts empty", name });
  }
  return findings;
}

export function uses(task: Task, volume: string): boolean {
  return dataOf(task).some(({ name }) => name === volume);
}

function volumesOf({ down, world: { hosts, nodes } }: Experiment): readonly Volume[] {
  const copies = [...nodes].flatMap(([nodeId, node]) => node.copies.reports().map((copy) => ({ ...copy, nodeId })));
  const replicas = copies.filter(({ disk, nodeId }) => disk?.state === VolumeDisk_State.REPLICA && !down.has(nodeId));
  return copies
    .filter(({ name, nodeId, shared }) => !shared && hosts.lastWrittenOn(name) === nodeId)
    .map(({ name, nodeId: homeId }) => ({
      name,
      homeId,
      replicaIds: replicas.filter((copy) => copy.name === name).map(({ nodeId }) => nodeId),
    }));
}
