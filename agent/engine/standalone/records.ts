// The two records in a container's directory. The configuration rarely changes and is synced to disk. The run state
// changes at every start and exit, and is synced only if a restart policy needs it after a power failure.

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { IdMap } from "../../../native/index.ts";
import { wrapDiskFullError } from "../../../proto/base/disk-full.ts";
import { diskErrorCode } from "../../../proto/base/disk.ts";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { RestartRule_Condition, StoredContainer, StoredState } from "../../../proto/gen/containers.ts";
import { WRITABLE_LAYER_DIRS } from "../../container/files.ts";
import { normalizeConfig } from "../config.ts";
import type { NormalizedConfig } from "../types.ts";

const CONTAINER_FILE = "container.pb";
/** Replaces CONTAINER_FILE for an ephemeral container, and is not synced. */
const EPHEMERAL_FILE = "passing.pb";
const STATE_FILE = "state.pb";
/** The suffix of a removed container's directory. */
export const REMOVED_SUFFIX = ".gone";

export interface Stored extends StoredContainer {
  readonly config: NormalizedConfig;
  /** The range of its user namespace, if it has one. It never changes. */
  readonly idMap?: IdMap | undefined;
}

export interface Records {
  readonly stored: Stored;
  readonly state: StoredState;
}

const RULE = /^a user namespace \((\d+):(\d+):(\d+)\) needs tsswarm 0\.3\.0 or later$/;

/** Whether the container must survive a power failure. */
export function isPersistent({ config, isOfBuild }: Stored): boolean {
  return !config.autoRemove && !isOfBuild;
}

export function hasRestartPolicy({ config }: Stored): boolean {
  return config.restart.condition !== RestartRule_Condition.NO;
}

export function writeStored(dir: string, stored: Stored): Promise<void> {
  return replace(
    join(dir, isPersistent(stored) ? CONTAINER_FILE : EPHEMERAL_FILE),
    StoredContainer.encode({ ...stored, config: withStoredIdMap(stored.config, stored.idMap) }).finish(),
    isPersistent(stored),
  );
}

export function writeState(dir: string, { state, stored }: Records): Promise<void> {
  return replace(join(dir, STATE_FILE), StoredState.encode(state).finish(), hasRestartPolicy(stored));
}

/**
 * Returns undefined if the records are missing or corrupt. It uses blocking reads, which are several times faster, so
 * call it only at daemon start.
 */
export function readRecords(dir: string): Records | undefined {
  const stored = read(join(dir, CONTAINER_FILE), StoredContainer) ?? read(join(dir, EPHEMERAL_FILE), StoredContainer);
  if (stored?.config === undefined) return undefined;
  const state = read(join(dir, STATE_FILE), StoredState) ?? StoredState.create();
  return { stored: { ...stored, ...readIdMap(normalizeConfig(stored.config)) }, state };
}

/** For a directory with unreadable records. It can be deleted if the container never ran or was ephemeral. */
export function isWorthKeeping(dir: string): boolean {
  return WRITABLE_LAYER_DIRS.some((part) => existsSync(join(dir, part))) && !existsSync(join(dir, EPHEMERAL_FILE));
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
    throw wrapDiskFullError(error, path);
  }
}

/**
 * Stores the range of a container's user namespace as a device rule with this exact text. Release 0.4.0 reads it only
 * from there, and without it would run the container as the host's root after a rollback.
 */
function withStoredIdMap(config: NormalizedConfig, idMap: IdMap | undefined): NormalizedConfig {
  if (idMap === undefined) return config;
  const rule = `a user namespace (${idMap.uid}:${idMap.gid}:${idMap.size}) needs tsswarm 0.3.0 or later`;
  return { ...config, options: { ...config.options, deviceRules: [rule, ...config.options.deviceRules] } };
}

function readIdMap(config: NormalizedConfig): { readonly config: NormalizedConfig; readonly idMap?: IdMap } {
  const [first = "", ...deviceRules] = config.options.deviceRules;
  const found = RULE.exec(first);
  if (found === null) return { config };
  const idMap = { uid: Number(found[1]), gid: Number(found[2]), size: Number(found[3]) };
  return { config: { ...config, options: { ...config.options, deviceRules } }, idMap };
}
