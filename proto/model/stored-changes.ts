// Encodes store changes for the log, snapshots and backups. Level 1 data is plain protobuf, as in the first release.
// Higher levels start with a stamp that is invalid protobuf, so an older release fails instead of silently dropping
// fields.

import { preconditionError } from "../base/errors.ts";
import { StoreChanges } from "../gen/control.ts";
import { encoded } from "./encoded.ts";
import { LEVEL, VERSION } from "./levels.ts";

/**
 * Field 0 with an invalid wire type. It is followed by the level, the length of the writer's version, and that version.
 */
const MARK = 0x07;
const FIXED_BYTES = 3;
const VERSION_BYTES = [...Buffer.from(VERSION, "latin1")];

/** The prefix for data that needs this level. */
export function levelStamp(needsLevel: number): Uint8Array {
  if (needsLevel <= 1) return new Uint8Array(0);
  return Uint8Array.of(MARK, needsLevel, VERSION.length, ...VERSION_BYTES);
}

export function encodeStored(changes: StoreChanges): Uint8Array {
  const bytes = encoded(StoreChanges, changes);
  if (changes.needsLevel <= 1) return bytes;
  const stamp = levelStamp(changes.needsLevel);
  // Buffer.concat would return part of a shared 64 KiB pool, all of which the log would then keep in memory.
  const stamped = Buffer.alloc(stamp.length + bytes.length);
  stamped.set(stamp);
  stamped.set(bytes, stamp.length);
  return stamped;
}

/** Throws FailedPrecondition if the data needs a newer release. */
export function decodeStored(bytes: Uint8Array): StoreChanges {
  return StoreChanges.decode(stripLevelStamp(bytes));
}

/** Returns the plain protobuf. Throws like `decodeStored`. */
export function stripLevelStamp(bytes: Uint8Array): Uint8Array {
  const level = levelOfStored(bytes);
  if (level === 1) return bytes;
  const end = FIXED_BYTES + (bytes[2] ?? 0);
  if (level <= LEVEL) return bytes.subarray(end);
  const writer = Buffer.from(bytes.subarray(FIXED_BYTES, end)).toString("latin1");
  throw preconditionError(
    `it was written by tsswarm ${writer}, but this is ${VERSION}: install ${writer} or later on this node`,
  );
}

/** The level needed to read the data. */
export function levelOfStored(bytes: Uint8Array): number {
  return bytes[0] === MARK ? (bytes[1] ?? 1) : 1;
}
