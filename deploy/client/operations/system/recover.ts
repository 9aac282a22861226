// Rebuilds a cluster that has lost every node from a repository. The leader restores the volumes, so on a cluster that
// is already recovered, this only retries what failed and waits.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import { recoveredVolumeTitle } from "../../describe/recovered-volume.ts";
import { retry } from "../../follow.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import type { ClusterRecoveryProgress, ClusterRecoveryRequest } from "./recover-request.ts";
import { beginRecovery, resumeRecovery } from "./recover-start.ts";
import { stateRestoreStatus, untilRecovered } from "./wait.ts";
import { reportRoutes, reportUnconfirmedUsers } from "./warnings.ts";

const STALL_MS = 3_600_000;

type Progress = OnProgress<ClusterRecoveryProgress>;

/** Resolves when the volumes are restored and the services run. Throws if a volume or an image was not recovered. */
export async function recoverCluster(
  client: OperationClient,
  request: ClusterRecoveryRequest,
  onProgress: Progress,
): Promise<{ readonly unlockKey: string | undefined }> {
  const { detach = false, timeoutMs = STALL_MS } = request;
  const { isManager } = await (await client.local()).info({}, { signal: client.signal });
  const { lostImages, unlockKey } = await (isManager ? resumeRecovery : beginRecovery)(client, request, onProgress);
  await retry(client, () => reportNextSteps(client, onProgress));
  if (!detach) await followRecovery(client, timeoutMs, onProgress);
  if (lostImages.length > 0)
    throw preconditionError(`these images were not recovered: ${lostImages.join(", ")}; build or load them again`);
  return { unlockKey };
}

/** Reports what is left to the operator: confirming users, reviewing routes and joining nodes. */
async function reportNextSteps(client: OperationClient, onProgress: Progress): Promise<void> {
  const { signal } = client;
  const control = await client.control();
  const { nodeId } = await (await client.local()).info({ nodeIdOnly: true }, { signal });
  const addr = (await control.getNode({ ref: nodeId }, { signal })).managerStatus?.addr ?? "";
  const { recovery, rootCa } = await control.getCluster({}, { signal });
  const status = await stateRestoreStatus(client);
  reportUnconfirmedUsers(onProgress, status);
  reportRoutes(onProgress, status);
  const hadManagers = recovery?.lostNodes.some(({ spec }) => spec?.role === NodeRole.MANAGER) === true;
  onProgress({
    kind: "join-tokens",
    addr,
    worker: rootCa?.joinTokenWorker ?? "",
    ...(hadManagers && { manager: rootCa?.joinTokenManager ?? "" }),
  });
}

async function followRecovery(client: OperationClient, timeoutMs: number, onProgress: Progress): Promise<void> {
  const failed = await untilRecovered(client, { timeoutMs }, onProgress).catch((error: unknown) => {
    onProgress({ kind: "detached" });
    throw error;
  });
  const name = failed[0]?.name;
  if (name === undefined) return;
  throw preconditionError(
    [
      `these volumes were not recovered, and their tasks wait: ${failed.map(recoveredVolumeTitle).join(", ")}`,
      "  Try again:        tsswarm system restore --rebuild",
      `  List the backups: tsswarm volume backups ${name}`,
      `  Restore another:  tsswarm volume restore ${name} --backup ID`,
      `  Start empty:      tsswarm system restore --rebuild --skip ${name}`,
    ].join("\n"),
  );
}
