// Fetches a release as a stack that `deployStack` takes in place of files, so that it needs no checkout and no build.

import { collectPages } from "../../../../proto/rpc/pages.ts";
import { retry } from "../../follow.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import type { PreparedStack } from "../stack/prepare.ts";
import { withComparedFiles } from "./files.ts";
import type { DataRollbackPlan, PlanDataRollbackRequest } from "../../../../proto/gen/release-data.ts";

interface ExportRequest {
  readonly name: string;
  /** The release to roll back to, or 0 for the default. Without it, the stack is exported as it runs. */
  readonly rollbackTo?: number | undefined;
  readonly withSecrets?: boolean | undefined;
  readonly keep?: readonly string[] | undefined;
  /** Set for a rollback with data. */
  readonly data?: DataRollbackPlan | undefined;
  /** Exports this removed stack instead. */
  readonly trashItemId?: string;
}

/** Finds the release and the snapshots of a rollback with data. */
export async function planData(client: OperationClient, request: PlanDataRollbackRequest): Promise<DataRollbackPlan> {
  const control = await client.control();
  return retry(client, () => control.planDataRollback(request, { signal: client.signal }), { isFirstCall: true });
}

/** The deploy fails if another command changes the stack first. */
export async function exportRelease(
  client: OperationClient,
  { data, name, keep = [], rollbackTo, trashItemId, withSecrets = false }: ExportRequest,
  onProgress: OnProgress,
): Promise<PreparedStack> {
  const control = await client.control();
  const request = { stack: name, keep, rollbackTo, trashItemId, withSecrets };
  const { redeploy, source, warnings, ...objects } = await retry(
    client,
    () => collectPages(control.exportRelease(request, { signal: client.signal })),
    { isFirstCall: true },
  );
  reportWarnings(onProgress, warnings);
  const stack = { ...objects, name };
  const rewound = data?.volumes.map((volume) => volume.name) ?? [];
  const spec =
    redeploy?.isRollback === true
      ? await withComparedFiles(client, stack, { release: redeploy.release, keep, rewound })
      : stack;
  return {
    spec,
    redeploy: redeploy && { ...redeploy, data },
    source: source.length === 0 ? undefined : source,
    unchecked: [],
  };
}
