// Restores a stack from the trash: checks that it can be deployed, restores its volumes, and then deploys it.

import { hasReason, isSwarmError, rewrap } from "../../../../proto/base/errors.ts";
import { shortList } from "../../../../proto/base/text.ts";
import { RestoreTrashRequest, type TrashRow } from "../../../../proto/gen/trash-control.ts";
import { shortTrashId } from "../../../../proto/model/trash.ts";
import { LONG_TIMEOUT_MS } from "../../../../proto/rpc/limits.ts";
import { poll } from "../../follow.ts";
import { type OnProgress, type OperationClient, reportLabeled } from "../../operation.ts";
import { exportRelease } from "../release/export.ts";
import { ask } from "../stack/ask.ts";
import { type StackDeployRequest, deployStack, planStack } from "../stack/deploy.ts";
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

/** With `detach`, it still waits for the volumes. If it fails, the stack stays in the trash. */
export async function restoreStack(
  client: OperationClient,
  request: StackRestoreSettings & { readonly row: TrashRow },
  onProgress: OnProgress<StackRestoreProgress>,
): Promise<void> {
  const { confirm, detach, rollback, row } = request;
  const { id, name } = row;
  const control = await client.control();
  const call = (beginsStack: boolean): ReturnType<typeof control.restoreTrash> =>
    control.restoreTrash(RestoreTrashRequest.create({ ref: id, beginsStack }), {
      signal: client.signal,
      timeoutMs: LONG_TIMEOUT_MS,
    });
  const prepared = await exportRelease(client, { name, trashItemId: id }, onProgress);
  const deploy = { name, prepared, confirm, detach, rollback, action: "trash restore" };
  await planStack(client, deploy, () => undefined);
  const read = async (): Promise<readonly string[]> => (await call(false)).lostVolumes;
  const lost = await poll(client, { read, everyMs: POLL_MS }, (names, elapsedMs) =>
    names.length === 0 || elapsedMs >= REPORT_MS ? names : undefined,
  );
  if (lost.length > 0)
    await ask(
      request,
      `Stack ${name} would start without the data of ${shortList(lost, NAMES_MAX)}, which is not in the trash. To use a backup, first run "tsswarm volume restore ${lost[0]}".`,
    );
  const { restores, warnings } = await call(true);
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
