// How changes of the store are written where they stay: in the log, in snapshots, in backups. What needs no newer program than the first
// release is bare protobuf, as that release writes and reads it. What needs more begins with a stamp that says so, and that no older
// program takes for protobuf: it stops there, instead of leaving out what it does not know.

import { SwarmError } from "../base/errors.ts";
import { StoreChanges } from "../gen/control.ts";
import { LEVEL, VERSION } from "./levels.ts";

/** Field 0 of a type that protobuf does not have. Then follow the level, the length of the writer's version, and that version. */
const MARK = 0x07;
const FIXED_BYTES = 3;

/** As it goes before a state that needs this level. */
export function stampOf(needsLevel: number): Uint8Array {
  if (needsLevel <= 1) return new Uint8Array(0);
  return Buffer.concat([Buffer.from([MARK, needsLevel, VERSION.length]), Buffer.from(VERSION, "latin1")]);
}

export function encodeStored(changes: StoreChanges): Uint8Array {
  const bytes = StoreChanges.encode(changes).finish();
  return changes.needsLevel <= 1 ? bytes : Buffer.concat([stampOf(changes.needsLevel), bytes]);
}

/** Throws FailedPrecondition for what a newer program wrote and this one cannot hold. */
export function decodeStored(bytes: Uint8Array): StoreChanges {
  return StoreChanges.decode(unstamped(bytes));
}

/** The bare protobuf. Throws as decodeStored. */
export function unstamped(bytes: Uint8Array): Uint8Array {
  const level = levelOfStored(bytes);
  if (level === 1) return bytes;
  const end = FIXED_BYTES + (bytes[2] ?? 0);
  if (level <= LEVEL) return bytes.subarray(end);
  const writer = Buffer.from(bytes.subarray(FIXED_BYTES, end)).toString("latin1");
  throw new SwarmError(
    "FailedPrecondition",
    `it was written by tsswarm ${writer}, and this is ${VERSION}: install ${writer} or later on this machine`,
  );
}

/** What a program needs to read it. */
export function levelOfStored(bytes: Uint8Array): number {
  return bytes[0] === MARK ? (bytes[1] ?? 1) : 1;
}
