// Reads the network table that a node saved to disk for its next daemon start.

import { existsSync, readFileSync } from "node:fs";
import { type Lab, labNodePaths } from "../../../deploy/lab/lab.ts";
import { NetworkTableMessage } from "../../../proto/gen/networks.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";

export function savedTableLeadsTo(lab: Lab, node: string, tasks: readonly NormalizedTask[]): boolean {
  const path = `${labNodePaths(lab.name, node).stateDir}/network/table`;
  const changes = existsSync(path) ? NetworkTableMessage.decode(readFileSync(path)).changes : [];
  const serving = changes.flatMap(({ item }) =>
    item?.$case === "endpoint" && item.value.serving ? item.value.taskId : [],
  );
  return tasks.every(({ id }) => serving.includes(id));
}
