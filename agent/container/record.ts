// What the agent notes of a container in its folder, so that a restarted agent knows how to stop it, what it holds and which
// image it keeps in use. The truth about the process is native's (shim socket, exit.json), never here.

import { existsSync } from "node:fs";
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { writeAtomic } from "../../proto/base/durable.ts";
import type { PortConfig } from "../../proto/gen/specs.ts";

const FILE = "task.json";

export interface ContainerRecord {
  readonly taskId: string;
  /** False until every step of the making has succeeded: what such a record stands for is taken away and made again. */
  readonly made: boolean;
  readonly imageId: string;
  /** Signal number of the polite stop. */
  readonly stopSignal: number;
  /** CIDR form. */
  readonly addresses: readonly string[];
  /** Host ports actually bound. */
  readonly ports: readonly PortConfig[];
}

/** Replaces the record in `dir` whole. */
export async function writeRecord(dir: string, record: ContainerRecord): Promise<void> {
  await writeAtomic(join(dir, FILE), JSON.stringify(record), { sync: false });
}

export function hasRecord(dir: string): boolean {
  return existsSync(join(dir, FILE));
}

export function removeRecord(dir: string): Promise<void> {
  return rm(join(dir, FILE), { force: true });
}

/** "damaged": a power cut can leave a file without its content. Rejects when the disk fails. */
export async function readRecord(dir: string): Promise<ContainerRecord | "damaged" | undefined> {
  let text: string;
  try {
    text = await readFile(join(dir, FILE), "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
  try {
    return JSON.parse(text) as ContainerRecord;
  } catch {
    return "damaged";
  }
}
