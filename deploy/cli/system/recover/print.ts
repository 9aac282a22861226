// Prints what a recovery will do, its progress, and what it leaves to the operator.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { printUtc } from "../../../../proto/base/timestamp.ts";
import { printDecimalBytes } from "../../../../proto/base/units.ts";
import { asWarning, labeled, reworded } from "../../../../proto/base/warning.ts";
import type { RecoverResponse } from "../../../../proto/gen/local.ts";
import { type RecoveredVolume, RecoveredVolume_State as State, Recovery } from "../../../../proto/gen/recovery.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import { shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import { untilRecovered } from "../../../client/operations/system.ts";
import { type Context, inform, print, warn } from "../../context.ts";
import { table } from "../../../client/describe/table.ts";
import { joinTokenText } from "../../swarm/join-token.ts";
import { warnOfUnconfirmedUsers } from "../../user/unconfirmed.ts";
import { warnOfRoutes } from "../restore-status.ts";

export function printPlan(
  context: Context,
  { clusterId, recovery = Recovery.create(), warnings }: RecoverResponse,
): void {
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
    return [[volumeTitle(volume), shortBackupId(id), printUtc(createdAtMs), printDecimalBytes(sizeBytes), destination]];
  });
  if (rows.length > 0) {
    print(context, "\nThese volumes will be restored, each as soon as a node fits.");
    print(context, table([["VOLUME", "BACKUP", "CREATED", "SIZE", "DESTINATION"], ...rows]));
  }
  print(context, "");
  for (const volume of volumes.filter(({ state }) => state !== State.PENDING))
    warn(
      context,
      asWarning("recovery-lacks", `WARNING: volume ${volumeTitle(volume)} will not be restored: ${volume.message}.`),
    );
  for (const warning of warnings) warn(context, labeled(reworded(warning, (text) => `${text}.`)));
}

export async function printNextSteps(context: Context): Promise<void> {
  const { signal } = context;
  const control = await context.control();
  const { nodeId } = await (await context.local()).info({ nodeIdOnly: true }, { signal });
  const addr = (await control.getNode({ ref: nodeId }, { signal })).managerStatus?.addr ?? "";
  const { recovery, rootCa } = await control.getCluster({}, { signal });
  const status = await control.getRestore({}, { signal });
  warnOfUnconfirmedUsers(context, status);
  warnOfRoutes(context, status);
  context.stdout.write(`\n${joinTokenText("worker", { addr, token: rootCa?.joinTokenWorker ?? "" })}`);
  if (recovery?.lostNodes.some(({ spec }) => spec?.role === NodeRole.MANAGER) === true)
    context.stdout.write(joinTokenText("manager", { addr, token: rootCa?.joinTokenManager ?? "" }));
}

export async function followRecovery(context: Context, timeoutMs: number): Promise<void> {
  let shown = new Set<string>();
  const failed = await untilRecovered(context, { timeoutMs }, ({ services, recovery: { volumes = [] } = {} }) => {
    const lines = [
      ...volumes.flatMap((each) => (each.message === "" ? [] : `volume ${volumeTitle(each)}: ${each.message}`)),
      ...services.map(({ name, reason }) => `service ${name}: ${reason}`),
    ];
    for (const line of lines) if (!shown.has(line)) inform(context, line);
    shown = new Set(lines);
  }).catch((error: unknown) => {
    inform(context, 'The recovery continues in the background. Follow it with "tsswarm system recover".');
    throw error;
  });
  const name = failed[0]?.name;
  if (name === undefined) return;
  throw preconditionError(
    [
      `these volumes were not recovered, and their tasks wait: ${failed.map(volumeTitle).join(", ")}`,
      "  Try again:        tsswarm system recover",
      `  List the backups: tsswarm volume backups ${name}`,
      `  Restore another:  tsswarm volume restore ${name} --backup ID`,
      `  Start empty:      tsswarm system recover --skip ${name}`,
    ].join("\n"),
  );
}

function volumeTitle({ hostname, name }: RecoveredVolume): string {
  return hostname === "" ? name : `${name} (${hostname})`;
}
