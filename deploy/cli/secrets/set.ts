// `tsswarm secret set` and `config set`: stores the new content, then waits for the services that the managers update.

import { childSignal } from "../../../proto/base/abort.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import { count } from "../../../proto/base/text.ts";
import type { SetFileRequest } from "../../../proto/gen/files.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { retry } from "../../client/follow.ts";
import { currentService } from "../../client/operations/service/change.ts";
import { convergeService } from "../../client/operations/service/converge.ts";
import { type FileStored, setFile } from "../../client/operations/set-file.ts";
import { type Context, failureText, print, warn } from "../context.ts";
import { printing } from "../progress.ts";
import { showProgress } from "../service/progress.ts";

export interface SetOptions {
  readonly detach?: boolean;
  readonly quiet?: boolean;
}

const WATCHES_MAX = 32;

/** Exits with 1 if a service fails to converge, but still waits for the others. */
export async function setContent(context: Context, request: SetFileRequest, options: SetOptions): Promise<void> {
  const { detach = false, quiet = false } = options;
  const show = printing<FileStored>(context, ({ name, serviceIds: { length }, unchanged, version }) => {
    const updates = length === 0 ? "" : `; updating ${count(length, "service")}`;
    print(context, `${name} ${unchanged ? "is unchanged" : "is now"} at version ${version}${updates}`);
  });
  const serviceIds = await setFile(context, { ...request, detach }, show);
  if (detach) return;
  const watches = new Semaphore(WATCHES_MAX);
  const shown = { quiet, isAlone: serviceIds.length === 1 };
  // If contact is lost, the other waits must not keep the process alive with their retries.
  const waits = childSignal(context.signal);
  const each = { ...context, signal: waits.signal };
  const all = serviceIds.map((id) => watches.run(() => waitFor(each, id, shown), waits.signal));
  await Promise.all(all).finally(() => waits.abort());
}

async function waitFor(
  context: Context,
  serviceId: string,
  { isAlone, quiet }: { readonly quiet: boolean; readonly isAlone: boolean },
): Promise<void> {
  const { signal } = context;
  let name = serviceId;
  try {
    const { spec, updateStatus } = await retry(context, () => currentService(context, serviceId));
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
