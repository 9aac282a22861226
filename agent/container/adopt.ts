// Determines the state of an existing container: absent, partly created, created, running, exited or lost. It changes
// nothing.

import { join } from "node:path";
import type { ContainerPhase } from "./phase.ts";
import { type HealthRecord, readHealth } from "./health/file.ts";
import type { ContainerDeps } from "./deps.ts";
import { type ContainerRecord, readRecord } from "./record.ts";

export interface FoundContainer {
  readonly existing: ContainerPhase;
  readonly record: ContainerRecord | undefined;
  /** Undefined if there is no health check. */
  readonly health: HealthRecord | undefined;
}

/** Rejects on a disk error, or if a shim exists but does not respond. */
export async function findContainer(deps: ContainerDeps, id: string, signal: AbortSignal): Promise<FoundContainer> {
  const { cgroupParent, runDir, runtime } = deps;
  const dir = join(deps.dir, id);
  const read = await readRecord(dir);
  if (read === undefined) return { existing: { kind: "none" }, record: undefined, health: undefined };
  const record = read === "damaged" ? undefined : read;
  const made = record?.made ?? false;
  const health = await readHealth(dir);
  const adopted = await runtime.adopt({ id, dir, runDir, cgroupParent: record?.fence ?? cgroupParent }, signal);
  switch (adopted.kind) {
    case "created":
    case "running":
      return { existing: { kind: made ? adopted.kind : "half", container: adopted.container }, record, health };
    case "exited":
      // It was killed before creation finished, so its process never ran.
      if (record?.made === false) return { existing: { kind: "half", container: undefined }, record, health };
      return { existing: { kind: "ended", exit: adopted.exit }, record, health };
    case "lost":
      return { existing: made ? { kind: "lost" } : { kind: "half", container: undefined }, record, health };
  }
}
