// Chooses the snapshots that a volume's history no longer needs, and those that go first when space runs short. Pure.

import { RELEASE_SNAPSHOT_MS } from "../../../../proto/model/service/release-data.ts";
import type { HistoryInfo } from "./entries.ts";
import type { Room } from "./room.ts";

export const SNAPSHOT_EVERY_MS = 60_000;
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const RELEASES_MAX = 10;
/** More than the schedule keeps, so that it applies only if the clock was set back. */
const SNAPSHOTS_MAX = 100;

interface Moment {
  readonly nowMs: number;
  /** The copy still follows the volume, so its newest snapshot also shows every later time without a change. */
  readonly isCurrent: boolean;
}

/**
 * An unchanged volume gets no snapshot, so each one stands for the time until the next. It stays while that time includes
 * a part of the last hour, or a full hour of the last day. `entries` are oldest first.
 */
export function expiredOf<T extends HistoryInfo>(entries: readonly T[], { isCurrent, nowMs }: Moment): readonly T[] {
  const timed = entries.filter(({ kind }) => kind === "timed");
  const isNeeded = ({ createdAtMs }: T, index: number): boolean => {
    const untilMs = timed[index + 1]?.createdAtMs ?? (isCurrent ? Infinity : createdAtMs + HOUR_MS);
    const lastFullHourMs = Math.ceil(untilMs / HOUR_MS - 1) * HOUR_MS;
    return untilMs > nowMs - HOUR_MS || (lastFullHourMs >= createdAtMs && lastFullHourMs > nowMs - DAY_MS - HOUR_MS);
  };
  const releases = entries.filter(({ kind }) => kind === "release");
  return [
    ...timed.filter((each, index) => !isNeeded(each, index)),
    ...releases.filter(
      (each, index) => index < releases.length - RELEASES_MAX || each.createdAtMs < nowMs - RELEASE_SNAPSHOT_MS,
    ),
  ];
}

/** How many snapshots the room allows. */
export function allowedCount({ availableBytes, reserveBytes, roomyBytes }: Room): number {
  const share = (availableBytes - reserveBytes) / (roomyBytes - reserveBytes);
  return Math.ceil(SNAPSHOTS_MAX * Math.min(1, Math.max(0, share)));
}

/**
 * The snapshots to delete so that `count` remain. Each is the one that leaves the smallest gap for its age, so the rest
 * still span the day and are densest near the present. Those of releases go last, oldest first.
 */
export function surplusOf<T extends HistoryInfo>(
  entries: readonly T[],
  { count, nowMs }: { readonly count: number; readonly nowMs: number },
): readonly T[] {
  const timed = entries.filter(({ kind }) => kind === "timed");
  const releases = entries.filter(({ kind }) => kind === "release");
  const surplus: T[] = [];
  while (timed.length + releases.length > count) {
    const costs = timed.map(({ createdAtMs }, index) => {
      const [before, after] = [timed[index - 1], timed[index + 1]];
      if (after === undefined) return Infinity;
      if (before === undefined) return Number.MAX_VALUE;
      return (after.createdAtMs - before.createdAtMs) / Math.max(SNAPSHOT_EVERY_MS, nowMs - createdAtMs);
    });
    surplus.push(...(timed.length > 0 ? timed.splice(costs.indexOf(Math.min(...costs)), 1) : releases.splice(0, 1)));
  }
  return surplus;
}
