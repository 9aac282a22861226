// Migrates the records of standalone containers.

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { hasErrno } from "../../../proto/base/errors.ts";
import { tryParseJson } from "../../../proto/base/json.ts";
import { namesIn } from "../../../proto/base/optional-files.ts";
import { StoredContainer } from "../../../proto/gen/containers.ts";
import { parseSecurityOptions } from "../../../proto/model/task/security-options.ts";
import type { NodeMigration } from "./migration.ts";

/** Releases before 0.4.0 accepted apparmor=unconfined, but stored it only in the description of the request. */
export const APPARMOR_PROFILES: NodeMigration = {
  name: "containers' AppArmor profiles",
  level: 5,
  run: async ({ stateDir }) => {
    for (const id of await namesIn(join(stateDir, "engine")))
      for (const file of ["container.pb", "passing.pb"]) await storeProfile(join(stateDir, "engine", id, file));
  },
};

async function storeProfile(path: string): Promise<void> {
  const stored = await readContainer(path);
  const { config } = stored ?? {};
  if (stored === undefined || config?.container?.apparmor !== "") return;
  const described = tryParseJson(config.description) as { readonly securityOptions?: string[] } | undefined;
  const { apparmor } = parseSecurityOptions(described?.securityOptions);
  if (apparmor === "") return;
  const migrated = { ...stored, config: { ...config, container: { ...config.container, apparmor } } };
  await writeAtomic(path, StoredContainer.encode(migrated).finish(), { sync: true });
}

/** Undefined if the record is missing or corrupt, which the engine reports. */
async function readContainer(path: string): Promise<StoredContainer | undefined> {
  let bytes: Buffer | undefined;
  try {
    bytes = await readFile(path);
    return StoredContainer.decode(bytes);
  } catch (error) {
    if (bytes !== undefined || hasErrno(error, "ENOENT") || hasErrno(error, "ENOTDIR")) return undefined;
    throw error;
  }
}
