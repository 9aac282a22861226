// Selects the node's storage driver at startup, and records a new choice before anything is stored with it.

import { join } from "node:path";
import { type StorageChoice, chooseStorage, recordStorage } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { DaemonOptions } from "../settings/options.ts";

export async function claimStorage(
  { stateDir, storageDriver: requested }: Pick<DaemonOptions, "stateDir" | "storageDriver">,
  clock: Clock,
  signal: AbortSignal,
): Promise<StorageChoice> {
  const dir = join(stateDir, "storage-probe");
  const { isNew, ...choice } = await chooseStorage({ stateDir, requested, dir, clock }, signal);
  if (isNew) await recordStorage(stateDir, choice);
  return choice;
}
