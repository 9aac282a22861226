// Adds the obstacles that only the cluster knows to those of a project's files.

import { equalValues } from "../../../../proto/base/equal.ts";
import type { DeployOptions } from "../../../../proto/gen/stacks.ts";
import { missingVolumes } from "../../../../proto/rpc/missing-volumes.ts";
import type { StackScope } from "../../../docker/compose/stack/scope.ts";
import { locateObstacle, withoutObstacles } from "../../../docker/compose/up/obstacles.ts";
import type { OperationClient } from "../../operation.ts";
import type { ExpiryOptions } from "../stack/expiry.ts";
import { externalVolumesOf, volumeListOf } from "../stack/external-volumes.ts";
import type { PreparedStack } from "../stack/prepare.ts";
import { sendStack } from "../stack/send.ts";
import type { LoadedProject } from "./load.ts";

const DRY_RUNS_MAX = 12;

/** A dry run finds only the first obstacle of each object, so it is repeated without those that it found. */
export async function addPlanObstacles(
  client: OperationClient,
  {
    expiresMs,
    forceExpiry,
    ignore,
    logins,
    prune,
    spec,
  }: PreparedStack & ExpiryOptions & Pick<DeployOptions, "ignore" | "prune">,
  scope: StackScope,
): Promise<void> {
  const options = { expiresMs, forceExpiry, ignore, logins, prune, dryRun: true, listObstacles: true };
  for (let stack = spec, run = 1; ; run += 1) {
    const { obstacles } = await sendStack(client, stack, options, () => undefined);
    const rest = withoutObstacles(stack, obstacles);
    const isLast = obstacles.length === 0 || run === DRY_RUNS_MAX || equalValues(rest, stack);
    // Those without a subject sum up the others.
    for (const obstacle of obstacles.filter(({ subject }) => isLast || subject !== "")) {
      const at = locateObstacle(obstacle, stack, scope);
      // The managers take an undeclared object, which is an obstacle already, for an external one.
      if (at !== undefined || obstacle.field !== "external") scope.obstacles.add(at, obstacle.message);
    }
    if (isLast) return;
    stack = rest;
  }
}

export async function addMissingVolumes(client: OperationClient, { deployed, scope }: LoadedProject): Promise<void> {
  for (const { at, message } of await missingVolumes(volumeListOf(client), externalVolumesOf(scope.model), deployed))
    scope.obstacles.add(at, message);
}
