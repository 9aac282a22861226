// Stores a container's health check in its directory, so that a restarted daemon can resume it even if the image is
// gone.

import { join } from "node:path";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { readJsonFile } from "../../../proto/base/json-file.ts";
import type { HealthCheck } from "./config.ts";

const FILE = "health.json";

export interface HealthRecord {
  readonly check: HealthCheck;
  /** 0 if the container has not started. */
  readonly startedAtMs: number;
}

export async function writeHealth(dir: string, record: HealthRecord): Promise<void> {
  await writeAtomic(join(dir, FILE), JSON.stringify(record), { sync: false });
}

/** Returns undefined if there is no check. Only a power failure can corrupt the file, and no container survives one. */
export function readHealth(dir: string): Promise<HealthRecord | undefined> {
  return readJsonFile(join(dir, FILE));
}
