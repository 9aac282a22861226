// Brings the state directory to this release's formats, before anything reads it. Only level.json records that a
// migration is done, and only once the previous release is locked out, because that release writes the old forms again.

import { wrapDiskFullError } from "../../../proto/base/disk-full.ts";
import { causedBy } from "../../../proto/base/errors.ts";
import { hostNetworks } from "../addresses/own-addresses.ts";
import { claimStateLevel, readStateLevel } from "../host/state-level.ts";
import { NODE_MIGRATIONS } from "./list.ts";
import type { MigratedNode, NodeMigration } from "./migration.ts";

/** Throws FailedPrecondition if the directory needs a newer daemon or a migration fails. The next start does the rest. */
export async function migrateNodeFiles(
  stateDir: string,
  {
    list = NODE_MIGRATIONS,
    networks = hostNetworks(),
  }: { readonly list?: readonly NodeMigration[]; readonly networks?: MigratedNode["networks"] } = {},
): Promise<void> {
  const level = await readStateLevel(stateDir);
  // Releases older than the previous one would misread the results, so they are locked out first. A directory without
  // a level gets one last, because migrations recognize it by that.
  if (level > 0) await claimStateLevel(stateDir);
  for (const { name, run } of list.filter((migration) => migration.level > level))
    await run({ stateDir, level, networks }).catch((error: unknown) => {
      const cause = wrapDiskFullError(error, stateDir);
      throw causedBy(cause, "FailedPrecondition", `failed to migrate the ${name} in ${stateDir}`);
    });
  if (level === 0) await claimStateLevel(stateDir);
}
