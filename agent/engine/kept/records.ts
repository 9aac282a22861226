// The two records in a container's folder. What it is changes seldom and is synced to the disk. How it ran changes at every start and end,
// and is synced only where a restart rule will ask after a power cut.

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { diskError } from "../../../proto/base/disk-full.ts";
import { diskErrorCode } from "../../../proto/base/disk.ts";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { RestartRule_Condition, StoredContainer, StoredState } from "../../../proto/gen/containers.ts";
import { ROOT_PARTS } from "../../container/files.ts";
import { wholeConfig } from "../config.ts";
import type { WholeConfig } from "../types.ts";

const CONTAINER_FILE = "container.pb";
/** In its place, for a container that is not lasting: it is not synced. */
const PASSING_FILE = "passing.pb";
const STATE_FILE = "state.pb";
/** Ends the name of a folder whose container was removed. */
export const GONE = ".gone";

export interface Stored extends StoredContainer {
  readonly config: WholeConfig;
}

export interface Records {
  readonly stored: Stored;
  readonly state: StoredState;
}

/** Whether anybody wants it after a power cut. */
export function isLasting({ config, isOfBuild }: Stored): boolean {
  return !config.autoRemove && !isOfBuild;
}

export function hasRestartRule({ config }: Stored): boolean {
  return config.restart.condition !== RestartRule_Condition.NO;
}

export function writeStored(dir: string, stored: Stored): Promise<void> {
  return replace(
    join(dir, isLasting(stored) ? CONTAINER_FILE : PASSING_FILE),
    StoredContainer.encode(stored).finish(),
    isLasting(stored),
  );
}

export function writeState(dir: string, { state, stored }: Records): Promise<void> {
  return replace(join(dir, STATE_FILE), StoredState.encode(state).finish(), hasRestartRule(stored));
}

/** Undefined: missing or damaged. It blocks, which is several times quicker, so it is for the daemon's start alone. */
export function readRecords(dir: string): Records | undefined {
  const stored = read(join(dir, CONTAINER_FILE), StoredContainer) ?? read(join(dir, PASSING_FILE), StoredContainer);
  if (stored?.config === undefined) return undefined;
  const state = read(join(dir, STATE_FILE), StoredState) ?? StoredState.create();
  return { stored: { ...stored, config: wholeConfig(stored.config) }, state };
}

/** Of a folder whose records cannot be read: nobody misses what was never used, or was to go anyway. */
export function isWorthKeeping(dir: string): boolean {
  return ROOT_PARTS.some((part) => existsSync(join(dir, part))) && !existsSync(join(dir, PASSING_FILE));
}

function read<T>(path: string, type: { decode(bytes: Uint8Array): T }): T | undefined {
  let bytes: Buffer | undefined;
  try {
    bytes = readFileSync(path);
    return type.decode(bytes);
  } catch (error) {
    if (bytes !== undefined || diskErrorCode(error) === "ENOENT") return undefined;
    throw error;
  }
}

async function replace(path: string, bytes: Uint8Array, isSynced: boolean): Promise<void> {
  try {
    await writeAtomic(path, bytes, { sync: isSynced });
  } catch (error) {
    throw diskError(error, path);
  }
}
