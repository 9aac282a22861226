// Rejects settings that Docker accepts and then does not apply, although the service relies on them. A service that
// already has one can still be updated.

import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { healthTestProblem } from "../../../proto/model/task/health-test.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import { fieldError } from "./fields.ts";

export function checkInertSettings({ task }: NormalizedServiceSpec, before: NormalizedServiceSpec | undefined): void {
  // A one-off command copies the settings of its service.
  if (task.oneOff !== undefined) return;
  const earlier = before?.task.container;
  const test = task.container.healthcheck?.test;
  const problem = equalValues(test, earlier?.healthcheck?.test) ? undefined : healthTestProblem(test);
  if (problem !== undefined) throw fieldError("task.container.healthcheck.test", problem);
  const nameless = task.container.hosts.find((line) => isNameless(line) && earlier?.hosts.includes(line) !== true);
  if (nameless !== undefined) throw fieldError("task.container.hosts", namelessText(nameless));
}

export function isNameless(hostEntry: string): boolean {
  return !/\S\s+\S/.test(hostEntry);
}

export function namelessText(hostEntry: string): string {
  return `host entry ${JSON.stringify(hostEntry)} has no effect: it must be "IP NAME [NAME...]"`;
}
