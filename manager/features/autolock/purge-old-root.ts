// Removes the previous root CA's key from this manager's log and snapshots once a rotation has finished. An empty
// marker file says that this is still to be done, so a crash or a failure only delays it.

import type { Disk } from "../../../proto/base/disk.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { retry } from "../../../proto/base/retry.ts";
import type { Store } from "../../persistence/store/store.ts";
import { WorkerLoop } from "../../persistence/store/worker-loop.ts";
import { type LogRewriteDeps, rewriteLog } from "./rewrap.ts";

const MARKER = "root-rotation";
const RETRY_MS = 10_000;

export interface PurgeDeps extends LogRewriteDeps {
  readonly store: Pick<Store, "subscribe" | "view">;
  readonly disk: Disk;
  readonly dir: string;
  readonly logger: Logger;
}

/** Runs until the signal aborts. */
export function purgeOldRoots(deps: PurgeDeps, signal: AbortSignal): Promise<void> {
  const { clock, logger, store } = deps;
  const onRetry = (error: unknown): void =>
    logger.warn("failed to remove the old root CA's key from the log; retrying", { error: errorText(error) });
  let caDigest = store.view().clusters.all()[0]?.rootCa.caDigest;
  const loop = new WorkerLoop(deps);
  return loop.run(signal, {
    kinds: ["cluster"],
    onCommit: (events) => {
      if (events.length === 0) loop.wake();
    },
    step: async () => {
      caDigest = await retry({ clock, signal, delay: RETRY_MS, onRetry }, () => reconcile(deps, caDigest, signal));
    },
  });
}

/**
 * Returns the digest of the root that it has dealt with. A manager that was behind may have skipped a whole rotation,
 * so a digest other than `before` also starts the purge.
 */
async function reconcile(
  deps: PurgeDeps,
  before: string | undefined,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { dir, disk, logger, store } = deps;
  const { caDigest, rotation } = store.view().clusters.all()[0]?.rootCa ?? {};
  if (!(await disk.list(dir)).includes(MARKER)) {
    if (rotation === undefined && caDigest === (before ?? caDigest)) return caDigest;
    await (await disk.open(`${dir}/${MARKER}`, "create")).close();
    await disk.syncDir(dir);
  }
  if (rotation !== undefined) return caDigest;
  await rewriteLog(deps, signal);
  await disk.remove(`${dir}/${MARKER}`);
  await disk.syncDir(dir);
  logger.info("removed the old root CA's key from the log and snapshots");
  return caDigest;
}
