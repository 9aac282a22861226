// Prints the progress of `system restore`: what differs between the backup and the nodes, and what to do about it.

import { never } from "../../../proto/base/assert.ts";
import { printUtc } from "../../../proto/base/timestamp.ts";
import type { RestoreStatus } from "../../../proto/gen/restore.ts";
import { APPLY_COMMAND, STATUS_COMMAND } from "../../../proto/model/restore.ts";
import { shortBackupId } from "../../../proto/model/volume/backup-health.ts";
import { table } from "../../client/describe/table.ts";
import type { ClusterRestoreProgress } from "../../client/operations/system/restore.ts";
import { type Context, print } from "../context.ts";
import { unlockKeyText } from "../swarm/autolock.ts";

export function printRestoreProgress(context: Context, event: ClusterRestoreProgress): void {
  if (event.kind === "held") printDifferences(context, event.status);
  else print(context, progressText(event));
}

function progressText(event: Exclude<ClusterRestoreProgress, { kind: "held" }>): string {
  switch (event.kind) {
    case "backup-found":
      return `Backup ${shortBackupId(event.backupId)} holds the state of cluster ${event.clusterId} at ${printUtc(event.createdAtMs)}.`;
    case "image-loaded":
      return `Loaded image ${event.name}`;
    case "restored":
      return `Swarm restored: current node (${event.nodeId}) is now its manager, at ${event.addr}.`;
    case "unlock-key":
      return unlockKeyText(event.key);
    case "apply-needed":
      return `To remove the tasks that differ, with their anonymous volumes, and start those of the backup, run ${APPLY_COMMAND}.`;
    case "no-differences":
      return "All nodes have reported, and no task differs from the backup.";
    case "not-held":
      return "No restore is waiting to be applied.";
    case "applied":
      return `The backup is applied: no ${event.unreportedNodes.length > 0 ? "reported " : ""}task differs from it any more.`;
    case "routers-awaited":
      return `No route is served yet, because these routers may know newer protection than the backup: ${event.routers.join(", ")}. If they do not connect by themselves, run on them what 'tsswarm swarm join-token worker' prints, without leaving first. Remove lost ones with 'tsswarm node rm --force'. Then see ${STATUS_COMMAND}.`;
    default:
      return never(event);
  }
}

function printDifferences(context: Context, status: RestoreStatus): void {
  const { applying, differences, unknownNodes, unlistedDifferences } = status;
  if (differences.length === 0) print(context, "No reported task differs from the backup.");
  else {
    print(context, `These tasks differ from the backup and ${applying ? "are being stopped" : "are kept"}:`);
    const rows = differences.map(({ name, node, reason, state, taskId }) => [taskId, name, node, state, reason]);
    print(context, table([["ID", "NAME", "NODE", "STATE", "DIFFERENCE"], ...rows]));
    if (unlistedDifferences > 0) print(context, `... and ${unlistedDifferences} more.`);
  }
  const silent = [...status.awaitedNodes, ...status.downNodes.map((name) => `${name} (down)`)];
  if (silent.length > 0)
    print(context, `These nodes have not reported their tasks: ${silent.join(", ")}. See ${STATUS_COMMAND} later.`);
  if (unknownNodes.length > 0)
    print(
      context,
      `These nodes joined after the backup and cannot connect: ${unknownNodes.join(", ")}. Their tasks run until they leave the swarm.`,
    );
}
