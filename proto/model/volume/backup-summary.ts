// Says for each volume when it was last backed up and tested. The CLI, metrics and the dashboard all use this rule.

import type { UnixMs } from "../../base/clock.ts";
import type { BackupState } from "../../gen/backups.ts";
import type { BackupSummary, RestoreTest } from "../../gen/restore-tests.ts";
import type { VolumeCopy } from "../../gen/volumes.ts";
import { backupHealthOf } from "./backup-health.ts";
import { testedAtMs } from "./restore-test.ts";
import { isOnHost } from "./host-path.ts";

export type SummaryStatus =
  | "no backup"
  | "backup failed"
  | "backup overdue"
  | "test failed"
  | "not scheduled"
  | "not tested"
  | "ok";

export interface VolumeSummary extends BackupSummary {
  readonly status: SummaryStatus;
}

interface Records {
  readonly copies: readonly VolumeCopy[];
  readonly states: readonly BackupState[];
  readonly tests: readonly RestoreTest[];
}

/** Sorted by name. Shared storage, host paths and devices are left out, because they are backed up where they are stored. */
export function backupSummaries(records: Records, now: UnixMs): readonly VolumeSummary[] {
  const statesOf = Map.groupBy(records.states, ({ volume }) => volume);
  const testsOf = Map.groupBy(records.tests, ({ volume }) => volume);
  const local = records.copies.filter((copy) => !copy.shared && !isOnHost(copy)).map(({ name }) => name);
  const names = [...new Set([...local, ...statesOf.keys(), ...testsOf.keys()])].filter((name) => name !== "");
  return names.sort().map((volume) => {
    const states = statesOf.get(volume) ?? [];
    const tests = testsOf.get(volume)?.sort((a, b) => a.destinationName.localeCompare(b.destinationName)) ?? [];
    const summary = {
      volume,
      tests,
      backedUpAtMs: Math.max(0, ...states.map(({ succeededAtMs }) => succeededAtMs)),
      testedAtMs: Math.max(0, ...tests.map(testedAtMs)),
    };
    return { ...summary, status: statusOf(summary, states, now) };
  });
}

function statusOf(summary: Omit<BackupSummary, "status">, states: readonly BackupState[], now: UnixMs): SummaryStatus {
  const healths = states.map((state) => backupHealthOf(state, now));
  if (summary.backedUpAtMs === 0) return "no backup";
  if (healths.includes("failed")) return "backup failed";
  if (healths.includes("overdue")) return "backup overdue";
  if (summary.tests.some(({ failed }) => failed !== undefined)) return "test failed";
  if (states.every(({ dueAtMs }) => dueAtMs === 0)) return "not scheduled";
  return summary.testedAtMs === 0 ? "not tested" : "ok";
}
