// `tsswarm secret set` and `config set`: stores the new content, then waits for the services that the managers update.

import { setTimeout as sleep } from "node:timers/promises";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { FileRequest, SetFileRequest } from "../../../proto/gen/files.ts";
import { normalizeFile, normalizeService } from "../../../proto/model/objects.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { count } from "../../../proto/base/count.ts";
import { convergeService } from "../../client/operations/service/converge.ts";
import { untilApplied } from "../../client/operations/route/wait.ts";
import { type Context, failureText, print, warn } from "../context.ts";
import { showProgress } from "../service/progress.ts";

export interface SetOptions {
  readonly detach?: boolean;
  readonly quiet?: boolean;
}

const POLL_MS = 50;
const WATCHES_MAX = 32;

/** Exits with 1 if a service fails to converge, but still waits for the others. */
export async function setFile(context: Context, request: SetFileRequest, options: SetOptions): Promise<void> {
  const { signal } = context;
  const control = await context.control();
  const { file, routedServiceIds, serviceIds, unchanged, warnings } = await control.setFile(request, { signal });
  const { current, id, spec } = normalizeFile(file);
  const { length } = serviceIds;
  const updates = length === 0 ? "" : `; updating ${count(length, "service")}`;
  print(context, `${spec.name} ${unchanged ? "is unchanged" : "is now"} at version ${current}${updates}`);
  for (const warning of warnings) warn(context, `WARNING: ${warning}`);
  if (options.detach !== true)
    await untilApplied(context, { serviceIds: routedServiceIds }, ({ message }) => warn(context, message));
  if (length === 0) return;
  await untilInSpecs(context, { kind: request.kind, ref: id });
  if (options.detach === true) return;
  const watches = new Semaphore(WATCHES_MAX);
  const shown = { quiet: options.quiet === true, isAlone: length === 1 };
  await Promise.all(serviceIds.map((serviceId) => watches.run(() => waitFor(context, serviceId, shown), signal)));
}

/**
 * Waits until the services' specs use the new version. Before that, a service would seem converged, and a rollback
 * would revert the previous change.
 */
async function untilInSpecs(context: Context, request: FileRequest): Promise<void> {
  const { signal } = context;
  const control = await context.control();
  while (normalizeFile((await control.getFile(request, { signal })).file).toUpdate.length > 0) await sleep(POLL_MS);
}

async function waitFor(
  context: Context,
  serviceId: string,
  { isAlone, quiet }: { readonly quiet: boolean; readonly isAlone: boolean },
): Promise<void> {
  const { signal } = context;
  let name = serviceId;
  try {
    const { spec, updateStatus } = normalizeService(
      await (await context.control()).getService({ ref: serviceId }, { signal }),
    );
    name = spec.name;
    if (!isJob(spec))
      await showProgress(context, { quiet: quiet || !isAlone }, (on) => convergeService(context, { serviceId }, on));
    const reach =
      (updateStatus?.canary ?? 0) > 0 ? "canary updated, the other tasks wait for `service promote`" : "updated";
    if (!quiet && !signal.aborted) print(context, `${name}: ${isJob(spec) ? "applies from the next run" : reach}`);
  } catch (error) {
    if (!isSwarmError(error, "FailedPrecondition", "NotFound")) throw error;
    warn(context, `${name}: ${failureText(error)}`);
    context.exit(1);
  }
}
