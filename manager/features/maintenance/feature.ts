// Registers the worker, the calls and the alerts of upgrades and rolling reboots.

import { type LeaderWhatIfDeps, whatIfDepsOf } from "../whatif/leader-deps.ts";
import { type DoctorDeps, NetworkDoctor } from "../network-doctor/doctor.ts";
import { type MaintenanceLoopDeps, MaintenanceLoop } from "./loop.ts";
import type { RouterStates } from "../../mechanisms/routing/list.ts";
import type { Worker, FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import { routeProblems } from "./routes.ts";
import { upgradeDriver } from "./upgrade/driver.ts";
import { rebootDriver } from "./reboot/driver.ts";
import { maintenanceHandlers } from "./handlers.ts";
import { startReboot, type RebootDeps } from "./reboot/start.ts";
import type { AlertCheck } from "../../mechanisms/registration/alert-check.ts";
import { maintenanceRunning, maintenanceFailed } from "./alerts.ts";
import { queryWorkloads } from "./reboot/workloads.ts";
import type { Operations } from "../../operations/blockers.ts";
import { upgrades, reboots } from "./operations.ts";
import { dockerMigrations } from "./docker-migrations.ts";

interface Deps extends LeaderWhatIfDeps {
  readonly leaderId: string;
  readonly operations: Operations;
}

interface WorkerDeps extends Deps, DoctorDeps, Pick<MaintenanceLoopDeps, "log" | "sessionIdOf" | "stallClock"> {
  readonly routers: Deps["routers"] & RouterStates;
  /** The names of the passes that have thrown in this term. */
  readonly failedPasses: ReadonlySet<string>;
}

export function workers(deps: WorkerDeps): readonly Worker[] {
  const loop = new MaintenanceLoop({
    ...deps,
    logger: deps.logger.child("maintenance"),
    problems: (nodeId) => [
      ...routeProblems(deps, nodeId),
      ...[...deps.failedPasses].map((name) => ({
        key: `pass/${name}`,
        text: `the leader's pass "${name}" failed; see its log`,
      })),
    ],
    examineNetwork: (signal) => new NetworkDoctor(deps).examine(signal),
    drivers: [upgradeDriver(deps.store), rebootDriver(rebootDepsOf(deps))],
  });
  return [(signal) => loop.run(signal)];
}

export function handlers(deps: Deps): FeatureHandlers {
  return {
    ...maintenanceHandlers(deps),
    startReboot: (request, { signal }) => startReboot(rebootDepsOf(deps), request, signal),
  };
}

export const operations: Operations = [upgrades, reboots, dockerMigrations];

export const alerts: readonly AlertCheck[] = [
  { event: "maintenance", objectType: "cluster", find: maintenanceRunning },
  { event: "maintenance-failed", objectType: "cluster", find: maintenanceFailed, everyMs: 600_000 },
];

function rebootDepsOf(deps: Deps): RebootDeps {
  return { ...deps, whatIf: whatIfDepsOf(deps), workloadsOf: (node, signal) => queryWorkloads(deps, node, signal) };
}
