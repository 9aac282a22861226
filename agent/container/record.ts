// The record in a container's directory that tells a restarted agent how to stop it, which resources it holds and which
// image it uses. Process state is not stored here: it comes from the shim socket and exit.json.

import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { IdMap } from "../../native/index.ts";
import { writeAtomic } from "../../proto/base/durable.ts";
import { readJsonFile } from "../../proto/base/json-file.ts";
import type { PortConfig } from "../../proto/gen/specs.ts";
import type { MetadataAccess } from "../../proto/model/network/metadata.ts";

const FILE = "task.json";

export interface ContainerRecord {
  readonly taskId: string;
  /** False until every creation step has succeeded. An incomplete container is removed and recreated. */
  readonly made: boolean;
  readonly imageId: string;
  /** The images of its image mounts, if it has any. */
  readonly mountedImageIds?: readonly string[] | undefined;
  /** The range of its user namespace, if it has one. */
  readonly idMap?: IdMap | undefined;
  /** The cgroup parent through which a volume's guard can freeze it. */
  readonly fence?: string;
  /** The signal number for a graceful stop. */
  readonly stopSignal: number;
  /** In CIDR notation. */
  readonly addresses: readonly string[];
  /** Without this, a container that has no addresses is on the host's network. */
  readonly hasOnlyLoopback?: boolean;
  /** For a sidecar, the task whose network namespace it is in. */
  readonly joinedTaskId?: string | undefined;
  /** A sidecar is being stopped for a volume's new files, so its exit is neither a success nor a failure. */
  readonly isEvicted?: boolean;
  /** Absent if 0.4.0 created the container. */
  readonly metadata?: MetadataAccess;
  /** Host ports actually bound. */
  readonly ports: readonly PortConfig[];
}

export async function writeRecord(dir: string, record: ContainerRecord): Promise<void> {
  await writeAtomic(join(dir, FILE), JSON.stringify(record), { sync: false });
}

export function hasRecord(dir: string): boolean {
  return existsSync(join(dir, FILE));
}

export function removeRecord(dir: string): Promise<void> {
  return rm(join(dir, FILE), { force: true });
}

/** Returns "damaged" for a file that a power failure left without content. Rejects on a disk error. */
export function readRecord(dir: string): Promise<ContainerRecord | "damaged" | undefined> {
  return readJsonFile<ContainerRecord | "damaged">(join(dir, FILE), { ifDamaged: "damaged" });
}
