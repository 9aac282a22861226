// Stores the leases that the leader may have as armed, one file for each, named after its first volume.

import { mkdir, readdir, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { unlessMissing } from "../../../proto/base/disk.ts";
import { syncDirectory, writeAtomic } from "../../../proto/base/durable.ts";
import { readJsonFile } from "../../../proto/base/json-file.ts";
import type { Lease, LeaseRecord } from "./types.ts";

export async function readLeases(dir: string): Promise<readonly Lease[]> {
  const files = ((await readdir(dir).catch(unlessMissing)) ?? []).filter((name) => name.endsWith(".json"));
  const leases = await Promise.all(files.map((name) => readJsonFile<Lease>(join(dir, name))));
  return leases.filter((lease) => lease !== undefined);
}

/** A removal is not synced, because disarming a lease again is harmless. */
export function leaseRecord({ dir, key }: { readonly dir: string; readonly key: string }): LeaseRecord {
  const path = join(dir, `${key}.json`);
  return {
    save: async (lease) => {
      await mkdir(dir, { recursive: true, mode: 0o700 });
      await syncDirectory(dirname(dir));
      await writeAtomic(path, JSON.stringify(lease), { sync: true });
    },
    remove: () => rm(path, { force: true }),
  };
}
