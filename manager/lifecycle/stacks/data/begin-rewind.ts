// Begins the restores of a rollback with data, in the transaction that accepts its deployment. They are exactly those
// of the plan that the user has agreed to.

import { equalValues } from "../../../../proto/base/equal.ts";
import { invalid, preconditionError } from "../../../../proto/base/errors.ts";
import { ListedBackup } from "../../../../proto/gen/backup-control.ts";
import type { DataRollbackPlan, Rewind } from "../../../../proto/gen/release-data.ts";
import type { DeployOptions } from "../../../../proto/gen/stacks.ts";
import { RewindPhase } from "../../../../proto/model/service/release-data.ts";
import type { NormalizedStackVersion } from "../../../../proto/model/service/stack-versions.ts";
import { SNAPSHOT_ID } from "../../../../proto/model/volume/time.ts";
import type { NewId } from "../../../mechanisms/passes/pass.ts";
import { beginVolumeRestore } from "../../../mechanisms/volumes/backups/begin-restore.ts";
import { isSameData } from "../../../mechanisms/volumes/copies.ts";
import { checkVolumeStart } from "../../../mechanisms/volumes/operations/sources.ts";
import { latestRewind } from "../../../mechanisms/volumes/release-holds.ts";
import { revisionsIn } from "../../../persistence/store/revisions.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { releasesOf } from "../releases/history.ts";
import { type StackData, stackDataOf } from "./mounts.ts";

/** The restores begin in one transaction. */
export const REWOUND_VOLUMES_MAX = 30;

/** The data of the stack's current services and of the target's. Throws if a volume cannot be restored now. */
export function rewindableData(view: ReadTx, target: NormalizedStackVersion, byDeployer: boolean): StackData {
  const { stack } = target;
  const planned = [...revisionsIn(view, target).values()].map(({ serviceId: id, spec }) => ({ id, spec }));
  const data = stackDataOf(view, stack, planned);
  const foreign = data.homes.filter((home) => byDeployer && home.stack !== stack);
  const homes = data.homes.filter((home) => !foreign.includes(home));
  for (const { name: volume } of homes) checkVolumeStart(view, { kind: "restore", volume });
  const denied = foreign.map(({ name }) => [name, "it is not the stack's own, so it needs the admin role"] as const);
  return { ...data, homes, uncovered: new Map([...data.uncovered, ...denied]) };
}

/** Returns undefined for any other deploy. Throws if the plan is invalid, or a release has followed it. */
export function rewindOf(view: ReadTx, { noRollback, redeploy, stack }: DeployOptions): Rewind | undefined {
  if (redeploy?.data === undefined) return undefined;
  const { before, newest, to, volumes } = redeploy.data;
  const isValid =
    redeploy.isRollback &&
    !noRollback &&
    to === redeploy.release &&
    volumes.length > 0 &&
    volumes.length <= REWOUND_VOLUMES_MAX &&
    volumes.every(({ snapshotId }) => SNAPSHOT_ID.test(snapshotId));
  if (!isValid) throw invalid("invalid redeploy.data: send the response of PlanDataRollback with its rollback");
  const releases = releasesOf(view, stack);
  if (releases[0]?.number !== newest || !releases.some(({ number }) => number === before)) throw outdated(stack);
  const wasMismatched = latestRewind(view, stack)?.rewind?.phase === RewindPhase.MISMATCHED;
  return { phase: RewindPhase.RESTORING, to, before, wasMismatched, volumes: volumes.map(({ name }) => name) };
}

interface Requester {
  /** The deployment's ID. */
  readonly id: string;
  readonly stack: string;
  readonly byDeployer: boolean;
  readonly newId: NewId;
}

export function beginRewind(tx: WriteTx, plan: DataRollbackPlan, { byDeployer, id, newId, stack }: Requester): void {
  const target = releasesOf(tx, stack).find(({ number }) => number === plan.to);
  if (target === undefined) throw outdated(stack);
  const { homes, uncovered } = rewindableData(tx, target, byDeployer);
  const shown = [...plan.volumes, ...plan.uncovered].map(({ name }) => name);
  if (!equalValues(shown.sort(), [...homes.map(({ name }) => name), ...uncovered.keys()].sort())) throw outdated(stack);
  for (const { name: volume, nodeId, snapshotId } of plan.volumes) {
    const home = homes.find(({ name }) => name === volume);
    const source = tx.volumes.byName(volume).find((copy) => copy.nodeId === nodeId);
    if (home === undefined || source === undefined || !isSameData(source, { as: home })) throw outdated(stack);
    const capacityBytes = home.disk?.capacityBytes ?? 0;
    beginVolumeRestore(tx, {
      volume,
      newId,
      backup: ListedBackup.create({ id: snapshotId, volume, stack: home.stack ?? "", capacityBytes }),
      source: { nodeId, data: { $case: "snapshot", value: { volume, id: snapshotId, stack: home.stack ?? "" } } },
      keepsHistory: true,
      node: tx.nodes.get(home.nodeId),
      overwrite: true,
      stop: true,
      groupId: id,
      // `rewindableData` has checked the deployer's access. With this, the node checks the volume's label too.
      authorize: byDeployer ? () => undefined : undefined,
    });
  }
}

function outdated(stack: string): Error {
  return preconditionError(
    `stack ${stack} or its volumes have changed since the rollback was planned, so it changed nothing: run it again`,
  );
}
