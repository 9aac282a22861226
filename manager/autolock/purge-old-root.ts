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
  let caDigest = store.view().clusters.all()[0]?.rootCa.caDigest;
  try {
    for (;;) {
      try {
        caDigest = await reconcile(deps, caDigest, signal);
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

/** Returns the digest of the root that it has dealt with. A manager that was behind may have skipped a whole rotation. */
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
