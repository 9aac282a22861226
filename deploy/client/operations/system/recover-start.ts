// Begins a recovery on a daemon that is in no cluster, or resumes the one that its cluster has.

import { invalid, preconditionError } from "../../../../proto/base/errors.ts";
import { type WarningText, asWarning, reworded } from "../../../../proto/base/warning.ts";
import { RecoveredVolume_State as State, Recovery } from "../../../../proto/gen/recovery.ts";
import { shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import { recoveredVolumeTitle } from "../../describe/recovered-volume.ts";
import { retry } from "../../follow.ts";
import { type OnProgress, type OperationClient, reportLabeled } from "../../operation.ts";
import { loadBackupImages } from "./images.ts";
import type { ClusterRecoveryProgress, ClusterRecoveryRequest } from "./recover-request.ts";
import { repositoryRequest } from "./source.ts";

/** Large repositories take hours to read. The daemon fails a read that stalls, so this limit can be generous. */
const PLAN_TIMEOUT_MS = 6 * 3_600_000;

interface Started {
  /** The images that could not be loaded. */
  readonly lostImages: readonly string[];
  readonly unlockKey: string | undefined;
}

export async function beginRecovery(
  client: OperationClient,
  request: ClusterRecoveryRequest,
  onProgress: OnProgress<ClusterRecoveryProgress>,
): Promise<Started> {
  const { advertiseAddr = "", confirm, listenAddr = "", rehearse = false, skip = [] } = request;
  const source = repositoryRequest(request);
  if (source === undefined) throw invalid("this node manages no recovery: specify the repository with --from");
  if (confirm === undefined) throw invalid("starting a recovery needs the option confirm");
  const local = await client.local();
  const call = { signal: client.signal, timeoutMs: PLAN_TIMEOUT_MS };
  const settings = { advertiseAddr, listenAddr, rehearse, skip };

  onProgress({ kind: "reading-backups" });
  const plan = await local.recoverCluster({ ...settings, source, dryRun: true }, call);
  const { clusterId, recovery = Recovery.create() } = plan;
  onProgress({ kind: "plan", clusterId, recovery });
  reportLabeled(onProgress, [...lostVolumeWarnings(recovery), ...plan.warnings.map(withPeriod)]);
  await confirm(question(rehearse));

  // Once the cluster exists, a daemon that restarts is locked. So the caller gets the key first.
  const unlockKey = plan.unlockKey || undefined;
  if (unlockKey !== undefined) onProgress({ kind: "unlock-key", key: unlockKey });
  // The repository may have received a newer backup since the plan, and the caller has confirmed only this one.
  const chosen = { ...source, backupRef: recovery.backupId };
  const lostImages = await loadBackupImages(client, chosen, onProgress);
  onProgress({ kind: "restoring-state" });
  const { warnings } = await local.recoverCluster({ ...settings, source: chosen, dryRun: false }, call);
  reportLabeled(onProgress, warnings.filter((warning) => !plan.warnings.includes(warning)).map(withPeriod));
  onProgress({ kind: "state-restored" });
  return { lostImages, unlockKey };
}

function withPeriod(warning: WarningText): WarningText {
  return reworded(warning, (text) => `${text}.`);
}

function lostVolumeWarnings({ volumes }: Recovery): readonly WarningText[] {
  return volumes
    .filter(({ state }) => state !== State.PENDING)
    .map((each) =>
      asWarning("recovery-lacks", `volume ${recoveredVolumeTitle(each)} will not be restored: ${each.message}.`),
    );
}

function question(isRehearsal: boolean): WarningText {
  return isRehearsal
    ? asWarning(
        "recovery-plan",
        "WARNING! The services will start with their real secrets, and can reach whatever this host can.",
      )
    : asWarning(
        "recovery-plan",
        "WARNING! Old nodes that still run keep their containers, but cannot connect again. Shut them down first.",
      );
}

/** Makes the leader retry the volumes that failed. */
export async function resumeRecovery(
  client: OperationClient,
  request: ClusterRecoveryRequest,
  onProgress: OnProgress<ClusterRecoveryProgress>,
): Promise<Started> {
  const { signal } = client;
  const control = await client.control();
  const { recovery } = await retry(client, () => control.getRecovery({}, { signal }));
  const other = recovery === undefined ? "a cluster" : differenceOf(recovery, request);
  if (recovery === undefined || other !== undefined)
    throw preconditionError(
      `this node already manages ${other}: use another host, or discard that with "tsswarm swarm leave --force"`,
    );
  await retry(client, () => control.resumeRecovery({ skip: request.skip ?? [] }, { signal }));
  onProgress({ kind: "resumed", recovery });
  const source = repositoryRequest({ ...request, backupRef: recovery.backupId });
  return {
    lostImages: source === undefined ? [] : await loadBackupImages(client, source, onProgress),
    unlockKey: undefined,
  };
}

/** Describes the recovery if it is not the requested one. A request without a repository may also mean a rehearsal. */
function differenceOf({ backupId, rehearsal, url }: Recovery, request: ClusterRecoveryRequest): string | undefined {
  const { backupRef = "", repository, rehearse = repository === undefined && rehearsal } = request;
  if (rehearse !== rehearsal) return rehearsal ? "a rehearsal" : "a recovered cluster that is not a rehearsal";
  const isSame = backupId.startsWith(backupRef) && (repository === undefined || repository.url === url);
  return isSame ? undefined : `a cluster recovered from backup ${shortBackupId(backupId)} in ${url}`;
}
