// Removes the previous root CA's key from this manager's log and snapshots once a rotation has finished. An empty marker
// file says that this is still to be done, so a crash or a failure only delays it.

import { AssertionError } from "../../proto/base/assert.ts";
import type { Disk } from "../../proto/base/disk.ts";
import { errorText } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import { Notifier } from "../../proto/base/notifier.ts";
import type { Store } from "../store/store.ts";
import { type LogRewriteDeps, rewriteLog } from "./rewrap.ts";

const MARKER = "root-rotation";
const RETRY_MS = 10_000;

export interface PurgeDeps extends LogRewriteDeps {
  readonly store: Pick<Store, "subscribe" | "view">;
  readonly disk: Disk;
  readonly dir: string;
  readonly logger: Logger;
}

/** Rejects with the signal's reason. */
export async function purgeOldRoots(deps: PurgeDeps, signal: AbortSignal): Promise<never> {
  const { clock, logger, store } = deps;
  const changed = new Notifier();
  const unsubscribe = store.subscribe(({ events }) => {
    if (events.length === 0 || events.some(({ kind }) => kind === "cluster")) changed.raise();
  });
  try {
    for (;;) {
      try {
        await reconcile(deps, signal);
        await changed.wait(signal);
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof AssertionError) throw error;
        logger.warn("failed to remove the old root CA's key from the log; retrying", { error: errorText(error) });
        await clock.sleep(RETRY_MS, signal);
      }
    }
  } finally {
    unsubscribe();
  }
}

async function reconcile(deps: PurgeDeps, signal: AbortSignal): Promise<void> {
  const { dir, disk, logger, store } = deps;
  const isRotating = store.view().clusters.all()[0]?.rootCa.rotation !== undefined;
  const isMarked = (await disk.list(dir)).includes(MARKER);
  if (isRotating === isMarked) return;
  if (isRotating) await (await disk.open(`${dir}/${MARKER}`, "create")).close();
  else {
    await rewriteLog(deps, signal);
    await disk.remove(`${dir}/${MARKER}`);
    logger.info("removed the old root CA's key from the log and snapshots");
  }
  await disk.syncDir(dir);
}
