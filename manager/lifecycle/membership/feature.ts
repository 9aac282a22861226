// Registers the workers that change roles and replace lost managers, and their alerts.

import { type RoleManagerOptions, RoleManager } from "./role-manager.ts";
import type { Worker } from "../../mechanisms/registration/feature.ts";
import { ManagerReplacer, type ManagerReplacerOptions } from "./replacement/replacer.ts";
import type { AlertCheck } from "../../mechanisms/registration/alert-check.ts";
import { managerMissing, managerReplaced } from "./replacement/alerts.ts";
import type { Operations } from "../../operations/blockers.ts";
import { replacements, roleChanges } from "./operations.ts";

export function workers(deps: RoleManagerOptions & ManagerReplacerOptions): readonly Worker[] {
  const options = { ...deps, logger: deps.logger.child("roles") };
  return [(signal) => new RoleManager(options).run(signal), (signal) => new ManagerReplacer(options).run(signal)];
}

export const operations: Operations = [replacements, roleChanges];

export const alerts: readonly AlertCheck[] = [
  { event: "manager-missing", objectType: "cluster", find: managerMissing },
  { event: "manager-replacement", objectType: "cluster", find: managerReplaced, everyMs: 600_000 },
];
