// Prints what a recovery will do, its progress, and what it leaves to the operator.

import { never } from "../../../../proto/base/assert.ts";
import { printUtc } from "../../../../proto/base/timestamp.ts";
import { printDecimalBytes } from "../../../../proto/base/units.ts";
import { RecoveredVolume_State as State, type Recovery, type RecoveryStatus } from "../../../../proto/gen/recovery.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import { shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import { recoveredVolumeTitle } from "../../../client/describe/recovered-volume.ts";
import { table } from "../../../client/describe/table.ts";
import type { OnProgress } from "../../../client/operation.ts";
import type { ClusterRecoveryProgress } from "../../../client/operations/system/recover-request.ts";
import { type Context, inform, print } from "../../context.ts";
import { printing } from "../../progress.ts";
import { joinTokenText } from "../../swarm/join-token.ts";
import { printRestoreProgress } from "../restore-status.ts";

export function printingRecovery(context: Context): OnProgress<ClusterRecoveryProgress> {
  // Every poll reports the complete status, so only the lines that the previous one lacked are printed.
  let shown = new Set<string>();
  return printing<ClusterRecoveryProgress>(context, (event) => {
    if (event.kind !== "recovery") {
      printEvent(context, event);
      return;
    }
    const lines = statusLines(event);
    for (const line of lines) if (!shown.has(line)) inform(context, line);
    shown = new Set(lines);
  });
}

function printEvent(context: Context, event: Exclude<ClusterRecoveryProgress, { kind: "recovery" }>): void {
  switch (event.kind) {
    case "reading-backups":
      inform(context, "Reading the backups...");
      return;
    case "plan":
      printPlan(context, event.clusterId, event.recovery);
      return;
    case "restoring-state":
      inform(context, "Restoring the cluster's state...");
      return;
    case "state-restored":
      print(context, "The cluster's state is restored, and this node is its manager.");
      return;
    case "resumed": {
      const { rehearsal, startedAtMs } = event.recovery;
      const what = rehearsal ? "rehearsal" : "recovery";
      print(context, `Continuing the ${what} that started at ${printUtc(startedAtMs)}.`);
      return;
    }
    case "join-tokens": {
      const { addr, manager, worker } = event;
      context.stdout.write(`\n${joinTokenText("worker", { addr, token: worker })}`);
      if (manager !== undefined) context.stdout.write(joinTokenText("manager", { addr, token: manager }));
      return;
    }
    case "detached":
      inform(context, 'The recovery continues in the background. Follow it with "tsswarm system restore --rebuild".');
      return;
    case "image-loaded":
    case "unlock-key":
    case "routers-awaited":
      printRestoreProgress(context, event);
      return;
    default:
      return never(event);
  }
}

function printPlan(context: Context, clusterId: string, recovery: Recovery): void {
  const { backupAtMs, backupId, lostNodes, rehearsal, volumes } = recovery;
  print(
    context,
    `Backup ${shortBackupId(backupId)} holds the state of cluster ${clusterId} at ${printUtc(backupAtMs)}.`,
  );
  const removed = rehearsal ? "left out of the rehearsal" : "removed";
  print(context, `\nThese nodes will be ${removed}. A new node with the same host name gets the labels.`);
  const nodes = lostNodes.map(({ hostname, spec }) => [
    hostname,
    spec?.role === NodeRole.MANAGER ? "manager" : "worker",
    Object.entries(spec?.labels ?? {})
      .map((label) => label.join("="))
      .join(","),
  ]);
  print(context, table([["HOSTNAME", "ROLE", "LABELS"], ...nodes]));
  const rows = volumes.flatMap((volume) => {
    if (volume.backup === undefined || volume.state !== State.PENDING) return [];
    const { createdAtMs, destination, id, sizeBytes } = volume.backup;
    return [
      [
        recoveredVolumeTitle(volume),
        shortBackupId(id),
        printUtc(createdAtMs),
        printDecimalBytes(sizeBytes),
        destination,
      ],
    ];
  });
  if (rows.length > 0) {
    print(context, "\nThese volumes will be restored, each as soon as a node fits.");
    print(context, table([["VOLUME", "BACKUP", "CREATED", "SIZE", "DESTINATION"], ...rows]));
  }
  print(context, "");
}

function statusLines({ services, recovery }: RecoveryStatus): readonly string[] {
  const volumes = recovery?.volumes.filter(({ message }) => message !== "") ?? [];
  return [
    ...volumes.map((volume) => `volume ${recoveredVolumeTitle(volume)}: ${volume.message}`),
    ...services.map(({ name, reason }) => `service ${name}: ${reason}`),
  ];
}
