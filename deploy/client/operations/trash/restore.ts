// Restores a stack, a volume or backups from the trash, and waits until they are back.

import { invalid } from "../../../../proto/base/errors.ts";
import type { TrashRow } from "../../../../proto/gen/trash-control.ts";
import { LONG_TIMEOUT_MS } from "../../../../proto/rpc/limits.ts";
import { type OnProgress, type OperationClient, reportLabeled } from "../../operation.ts";
import { untilRestarted } from "../volume/restarted.ts";
import { type RestoreSettings, untilRestored } from "../volume/restore.ts";
import { type StackRestoreProgress, type StackRestoreSettings, restoreStack } from "./restore-stack.ts";

export interface TrashRestoreRequest extends Omit<RestoreSettings, "from">, Omit<StackRestoreSettings, "detach"> {
  /** A name or an ID. */
  readonly ref: string;
  /** Restores under this name. */
  readonly as?: string | undefined;
  /** Rejects anything but a volume. */
  readonly onlyVolume?: boolean;
  /** With `overwrite`, leaves the volumes that are written together with it as they are. */
  readonly alone?: boolean;
}

export type TrashRestoreProgress =
  | StackRestoreProgress
  | { readonly kind: "selected"; readonly rows: readonly TrashRow[] };

/** Returns what was restored. */
export async function restoreFromTrash(
  client: OperationClient,
  request: TrashRestoreRequest,
  onProgress: OnProgress<TrashRestoreProgress>,
): Promise<readonly TrashRow[]> {
  const { alone, as: target = "", onlyVolume = false, overwrite = false, ref, stop = false } = request;
  // In the call, an empty name means the item's own.
  if (request.as === "") throw invalid("the name to restore to is empty");
  const control = await client.control();
  const call = { signal: client.signal, timeoutMs: LONG_TIMEOUT_MS };
  const response = await control.restoreTrash({ ref, target, overwrite, stop, onlyVolume, alone }, call);
  const { restores, rows, warnings } = response;
  onProgress({ kind: "selected", rows });
  reportLabeled(onProgress, warnings);
  for (const row of rows.filter(({ kind }) => kind === "stack"))
    await restoreStack(client, { ...request, row }, onProgress);
  if (request.detach === true) return rows;
  const ended = [];
  for (const restore of restores) ended.push(await untilRestored(client, { restore }, onProgress));
  if (stop) for (const restore of ended) await untilRestarted(client, restore, onProgress);
  return rows;
}
