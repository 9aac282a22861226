// Registers the worker that migrates the stored state once an upgrade has ended.

import { type MigrateDeps, finishMigrations } from "./on-leader.ts";
import type { Worker } from "../../mechanisms/registration/feature.ts";

export function workers(deps: MigrateDeps & { readonly failedPasses: Set<string> }): readonly Worker[] {
  return [(signal) => finishMigrations(deps, deps.failedPasses, signal)];
}
