// Stores new content for a secret or config.

import { preconditionError } from "../../../proto/base/errors.ts";
import { count } from "../../../proto/base/text.ts";
import type { SetFileRequest } from "../../../proto/gen/files.ts";
import { normalizeFile } from "../../../proto/model/objects.ts";
import { poll } from "../follow.ts";
import { type OnProgress, type OperationClient, reportLabeled } from "../operation.ts";
import { untilApplied } from "./route/wait.ts";

const POLL_MS = 50;
/** The wait fails if the leader updates no service for this long. */
const STALLED_MS = 60_000;

export interface FileStored {
  readonly kind: "accepted";
  readonly name: string;
  readonly version: number;
  readonly unchanged: boolean;
  readonly serviceIds: readonly string[];
}

/**
 * Returns the IDs of the services that the managers update, once their specs use the new version. Before that, a
 * service would seem converged, and a rollback would revert the previous change. `detach` skips the wait for routers.
 */
export async function setFile(
  client: OperationClient,
  { detach = false, ...request }: SetFileRequest & { readonly detach?: boolean },
  onProgress: OnProgress<FileStored>,
): Promise<readonly string[]> {
  const { signal } = client;
  const control = await client.control();
  const { file, routedServiceIds, serviceIds, unchanged, warnings } = await control.setFile(request, { signal });
  const { current: version, id, spec } = normalizeFile(file);
  onProgress({ kind: "accepted", name: spec.name, version, unchanged, serviceIds });
  reportLabeled(onProgress, warnings);
  if (!detach) await untilApplied(client, { serviceIds: routedServiceIds }, onProgress);
  if (serviceIds.length === 0) return [];
  const options = { read: () => control.getFile({ kind: request.kind, ref: id }, { signal }), everyMs: POLL_MS };
  let last = { left: Infinity, sinceMs: 0 };
  return poll(client, options, (found, elapsedMs) => {
    const left = normalizeFile(found.file).toUpdate.length;
    if (left === 0) return serviceIds;
    if (left < last.left) last = { left, sinceMs: elapsedMs };
    if (elapsedMs - last.sinceMs < STALLED_MS) return undefined;
    throw preconditionError(
      `version ${version} of ${spec.name} is saved, but has not reached ${count(left, "service")} yet: see the leader's log`,
    );
  });
}

export function storedText({ name, serviceIds: { length }, unchanged, version }: FileStored): string {
  const updates = length === 0 ? "" : `; updating ${count(length, "service")}`;
  return `${name} ${unchanged ? "is unchanged" : "is now"} at version ${version}${updates}`;
}
