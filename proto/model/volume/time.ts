// The value of `--at`, which names an earlier state of a volume, and how such states are printed.

import type { UnixMs } from "../../base/clock.ts";
import { invalid } from "../../base/errors.ts";
import { parseTimestamp, printUtc } from "../../base/timestamp.ts";
import type { VolumeTime } from "../../gen/volume-history.ts";

/** For each node. */
export const SNAPSHOTS_LISTED_MAX = 1_000;
export const SNAPSHOT_ID: RegExp = /^[0-9a-f]{12}$/;
/** A client's clock may be this far ahead of the leader's. */
const AHEAD_MS_MAX = 60_000;

/** A duration stays one, because the client's clock may be wrong. Throws InvalidArgument. */
export function parseVolumeTime(text: string, nowMs: UnixMs): VolumeTime {
  if (SNAPSHOT_ID.test(text)) return { time: { $case: "snapshotId", value: text } };
  const at = (now: UnixMs): number => Math.round(parseTimestamp(text, { name: "--at", nowMs: now }));
  const now = Math.floor(nowMs);
  // Only a duration moves with the clock.
  const isDuration = at(now + 1) - at(now) === 1;
  return { time: isDuration ? { $case: "agoMs", value: now - at(now) } : { $case: "atMs", value: at(now) } };
}

/** Returns the timestamp, or a snapshot's ID. Throws InvalidArgument. */
export function resolveVolumeTime(at: VolumeTime | undefined, nowMs: UnixMs): UnixMs | string {
  const time = at?.time;
  if (time === undefined) throw invalid("the request names no time");
  if (time.$case === "snapshotId") {
    if (SNAPSHOT_ID.test(time.value)) return time.value;
    throw invalid("invalid snapshot ID: it must have 12 hexadecimal digits");
  }
  const atMs = time.$case === "agoMs" ? nowMs - time.value : time.value;
  if (atMs > nowMs + AHEAD_MS_MAX)
    throw invalid(`invalid value for "--at": that is in the future; it is ${printUtc(nowMs)} now`);
  return Math.max(0, Math.min(atMs, nowMs));
}

/** Rounds up, so that `--at` with the printed time does not pick an earlier state. */
export function printStateTime(createdAtMs: UnixMs): string {
  return printUtc(Math.ceil(createdAtMs / 1_000) * 1_000);
}
