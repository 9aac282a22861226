// The rules of restore tests that the managers and the front ends share.

import type { UnixMs } from "../../base/clock.ts";
import { printDuration } from "../../base/units.ts";
import type { RestoreTestSpec } from "../../gen/backup-specs.ts";
import type { RestoreTest } from "../../gen/restore-tests.ts";

export const TEST_TIMEOUT_DEFAULT_MS = 3_600_000;
export const TEST_TIMEOUT_MS_MAX = 86_400_000;

export type RestoreTestStatus = "running" | "failed" | "passed" | "not tested";

export function restoreTestStatusOf(test: Pick<RestoreTest, "failed" | "passed" | "running">): RestoreTestStatus {
  if (test.running !== undefined) return "running";
  if (test.failed !== undefined) return "failed";
  return test.passed === undefined ? "not tested" : "passed";
}

/** When a test last passed, or 0. */
export function testedAtMs({ passed }: RestoreTest): UnixMs {
  return passed?.endedAtMs ?? 0;
}

/** For example `at "0 4 * * 0" with ["check"] for up to 5m0s`. */
export function printTestSchedule({ command, cron, timeZone, timeoutMs }: RestoreTestSpec): string {
  return [
    `at "${cron}"`,
    ...(timeZone === "" ? [] : [`in ${timeZone}`]),
    ...(command.length === 0 ? [] : [`with ${JSON.stringify(command)}`]),
    ...(timeoutMs === 0 ? [] : [`for up to ${printDuration(timeoutMs)}`]),
  ].join(" ");
}
