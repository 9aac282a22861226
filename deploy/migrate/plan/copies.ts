// Finds the current copies of Docker's volumes. Other nodes may have outdated volumes of the same names. Pure.

import { invalid } from "../../../proto/base/errors.ts";
import { ANONYMOUS_LABEL } from "../../../proto/model/volume/volume.ts";
import { type DockerTask, HOLD_LABEL, SERVICE_ID_LABEL, isRunning } from "../docker-types.ts";
import type { MovedService, VolumeCopy } from "../record.ts";
import type { DockerHost, Swarm } from "../survey.ts";

export function volumeNames(services: readonly MovedService[]): readonly string[] {
  return [...new Set(services.flatMap(({ volumes }) => volumes.map(({ name }) => name)))].sort();
}

/** Throws InvalidArgument if the copies cannot be told apart, or if something else writes to them. */
export function copiesOf(swarm: Swarm, services: readonly MovedService[], name: string): readonly VolumeCopy[] {
  const holders = swarm.hosts.filter(({ volumes }) => volumes.some(({ Name }) => Name === name));
  const mounts = ({ ServiceID, Slot }: DockerTask): boolean =>
    services.some(
      ({ dockerId, volumes }) =>
        dockerId === ServiceID && volumes.some((each) => each.name === name && [0, Slot].includes(each.slot)),
    );
  const started = swarm.tasks
    .filter((task) => mounts(task) && (task.Status.ContainerStatus?.ContainerID ?? "") !== "")
    .sort((a, b) => Date.parse(a.CreatedAt) - Date.parse(b.CreatedAt));
  // A service that runs has no data on the nodes that it has left, but one that has ended has.
  const isCurrent = (task: DockerTask): boolean =>
    isRunning(task) || services.some(({ dockerId, isIdle }) => isIdle && dockerId === task.ServiceID);
  const latest = new Map(
    started.filter(isCurrent).map((task) => [`${task.ServiceID} ${task.Slot ?? task.NodeID}`, task]),
  );
  const tasks = started.some(isRunning) ? started.filter(isRunning) : [...latest.values()];
  const used = holders.filter(({ dockerNode }) => tasks.some(({ NodeID }) => NodeID === dockerNode.ID));
  if (used.length === 0 && holders.length > 1)
    throw invalid(
      `it exists on ${holders.map((host) => host.name).join(", ")}, and no task shows which is current: remove the others`,
    );
  return (used.length === 0 ? holders : used).map((host) => {
    const own = services.map(({ dockerId }) => dockerId);
    const other = writersOf(host, name).find(({ Labels }) => !own.includes(Labels?.[SERVICE_ID_LABEL] ?? ""));
    if (other !== undefined)
      throw invalid(`container ${other.Names[0]?.slice(1)} on ${host.name} writes to it: stop that`);
    const { [ANONYMOUS_LABEL]: _, ...labels } = host.volumes.find(({ Name }) => Name === name)?.Labels ?? {};
    return { name, nodeId: host.node.id, labels };
  });
}

export function writersOf({ containers }: Pick<DockerHost, "containers">, name: string): DockerHost["containers"] {
  return containers.filter(
    ({ Labels, Mounts }) => Labels?.[HOLD_LABEL] === undefined && Mounts?.some(({ Name, RW }) => Name === name && RW),
  );
}
