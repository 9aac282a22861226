// Waits for the services that the managers update after a secret or config has changed.

import { childSignal } from "../../../proto/base/abort.ts";
import { type SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { retry } from "../follow.ts";
import type { OnProgress, OperationClient } from "../operation.ts";
import { currentService } from "./service/change.ts";

const WATCHES_MAX = 32;

export interface FileUsers {
  readonly serviceIds: readonly string[];
  /** Calls `convergeService`. The waits run at the same time, so the caller chooses which progress to show. */
  readonly converge: (serviceId: string, signal: AbortSignal) => Promise<void>;
}

export type FileUserResult =
  | { readonly kind: "updated"; readonly name: string; readonly outcome: string; readonly hasCanary: boolean }
  | { readonly kind: "failed"; readonly name: string; readonly error: SwarmError };

/** If a service fails to converge, it still waits for the others. */
export async function waitForFileUsers(
  client: OperationClient,
  { converge, serviceIds }: FileUsers,
  onProgress: OnProgress<FileUserResult>,
): Promise<void> {
  const watches = new Semaphore(WATCHES_MAX);
  // If contact is lost, the other waits must not keep the process alive with their retries.
  using waits = childSignal(client.signal);
  const { signal } = waits;
  const waiter = { ...client, signal };
  const waitFor = async (serviceId: string): Promise<void> => {
    let name = serviceId;
    try {
      const { spec, updateStatus } = await retry(waiter, () => currentService(waiter, serviceId));
      name = spec.name;
      if (!isJob(spec)) await converge(serviceId, signal);
      const hasCanary = (updateStatus?.canary ?? 0) > 0;
      const reach = hasCanary ? "canary updated, the other tasks wait for `service promote`" : "updated";
      if (!signal.aborted)
        onProgress({ kind: "updated", name, hasCanary, outcome: isJob(spec) ? "applies from the next run" : reach });
    } catch (error) {
      if (!isSwarmError(error, "FailedPrecondition", "NotFound")) throw error;
      onProgress({ kind: "failed", name, error });
    }
  };
  await Promise.all(serviceIds.map((id) => watches.run(() => waitFor(id), signal))).finally(() => waits.abort());
}
