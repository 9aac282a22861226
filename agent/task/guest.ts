// Describes a task's container to the engine, with the name and labels that Docker uses and that filters and tools
// expect.

import { ContainerConfig, NetworkPlace } from "../../proto/gen/containers.ts";
import type { WholeTask } from "../../proto/model/objects.ts";
import { taskName } from "../../proto/model/task-name.ts";
import { isEnded } from "../../proto/model/task-state.ts";
import { wholeConfig } from "../engine/config.ts";
import type { Guest } from "../engine/guest.ts";
import type { WholeConfig } from "../engine/types.ts";
import type { NodeFacts } from "../../proto/model/task-facts.ts";
import { filledIn } from "./fill-in.ts";

export function guestOf(task: WholeTask, node: NodeFacts): Omit<Guest, "unit" | "health" | "quiesce"> {
  const name = `${taskName(task)}.${task.id}`;
  const { createdAtMs } = task.meta;
  const startedAtMs = task.runningAtMs || task.status.atMs;
  const endedAtMs = isEnded(task.status.state) ? task.status.atMs : 0;
  return { name, createdAtMs, startedAtMs, endedAtMs, config: () => configOf(filledIn(task, node), name) };
}

function configOf(task: WholeTask, name: string): WholeConfig {
  const { container, limits } = task.spec;
  const labels = {
    ...container.labels,
    "com.docker.swarm.node.id": task.nodeId,
    "com.docker.swarm.service.id": task.serviceId,
    "com.docker.swarm.service.name": task.serviceName,
    "com.docker.swarm.task": "",
    "com.docker.swarm.task.id": task.id,
    "com.docker.swarm.task.name": name,
  };
  const places = task.networks.map(({ networkId }) => NetworkPlace.create({ network: networkId }));
  const plain = ContainerConfig.create({ networkMode: "bridge" });
  return wholeConfig({ ...plain, container: { ...container, labels }, limits, places });
}
