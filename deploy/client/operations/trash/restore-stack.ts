// Restores a stack from the trash: checks that it can be deployed, restores its volumes, and then deploys it.

import { hasReason, isSwarmError, rewrap } from "../../../../proto/base/errors.ts";
import { shortList } from "../../../../proto/base/text.ts";
import { RestoreTrashRequest, type RestoreTrashResponse, type TrashRow } from "../../../../proto/gen/trash-control.ts";
import { shortTrashId } from "../../../../proto/model/trash.ts";
import { LONG_TIMEOUT_MS } from "../../../../proto/rpc/limits.ts";
import { poll } from "../../follow.ts";
import { type OnProgress, type OperationClient, reportLabeled } from "../../operation.ts";
import { exportRelease } from "../release/export.ts";
import { ask } from "../stack/ask.ts";
import { type StackDeployRequest, deployStack, planStack } from "../stack/deploy.ts";
import type { PreparedStack } from "../stack/prepare.ts";
import type { StackEvent } from "../stack/wait.ts";
import { type RestoreProgress, untilRestored } from "../volume/restore.ts";

export type StackRestoreSettings = Pick<StackDeployRequest, "confirm" | "detach" | "rollback">;

export type StackRestoreProgress =
  | RestoreProgress
  | { readonly kind: "deploy"; readonly event: Parameters<OnProgress<StackEvent>>[0] };

/** A node reports a volume's removal shortly before the entry in its trash. */
const REPORT_MS = 3_000;
const POLL_MS = 250;
const NAMES_MAX = 10;
const ACTION = "trash restore";

export interface StackRestorePlan extends Awaited<ReturnType<typeof planStack>> {
  readonly prepared: PreparedStack;
  /** What the user must agree to, if the data of some volumes is not in the trash. */
  readonly question: string | undefined;
}

/** Throws if the stack cannot be deployed, and changes nothing. */
export async function planStackRestore(
  client: OperationClient,
  { id, name }: TrashRow,
  onProgress: OnProgress<StackRestoreProgress>,
): Promise<StackRestorePlan> {
  const prepared = await exportRelease(client, { name, trashItemId: id }, onProgress);
  const plan = await planStack(client, { name, prepared, action: ACTION }, () => undefined);
  const read = async (): Promise<readonly string[]> =>
    (await callRestore(client, { ref: id, beginsStack: false })).lostVolumes;
  const lost = await poll(client, { read, everyMs: POLL_MS }, (names, elapsedMs) =>
    names.length === 0 || elapsedMs >= REPORT_MS ? names : undefined,
  );
  const question =
    lost.length === 0
      ? undefined
      : `Stack ${name} would start without the data of ${shortList(lost, NAMES_MAX)}, which is not in the trash. To use a backup, first run "tsswarm volume restore ${lost[0]}".`;
  return { ...plan, prepared, question };
}

/** With `detach`, it still waits for the volumes. If it fails, the stack stays in the trash. */
export async function restoreStack(
  client: OperationClient,
  request: StackRestoreSettings & { readonly row: TrashRow },
  onProgress: OnProgress<StackRestoreProgress>,
): Promise<void> {
  const { confirm, detach, rollback, row } = request;
  const { id, name } = row;
  const { prepared, question } = await planStackRestore(client, row, onProgress);
  if (question !== undefined) await ask(request, question);
  const deploy = { name, prepared, confirm, detach, rollback, action: ACTION };
  const { restores, warnings } = await callRestore(client, { ref: id, beginsStack: true });
  reportLabeled(onProgress, warnings);
  for (const restore of restores) await untilRestored(client, { restore }, onProgress);
  try {
    await deployStack(client, deploy, (event) => {
      if (event.kind !== "image-kept") onProgress({ kind: "deploy", event });
    });
  } catch (error) {
    if (!isSwarmError(error) || !hasReason(error, "deployment-failed") || rollback === false) throw error;
    const way = `to leave its services running although one fails, run "tsswarm trash restore --no-rollback ${shortTrashId(id)}"`;
    throw rewrap(error, `${error.message}\nThe stack is still in the trash: ${way}`);
  }
}

async function callRestore(
  client: OperationClient,
  request: Partial<RestoreTrashRequest>,
): Promise<RestoreTrashResponse> {
  const call = { signal: client.signal, timeoutMs: LONG_TIMEOUT_MS };
  return (await client.control()).restoreTrash(RestoreTrashRequest.create(request), call);
}
