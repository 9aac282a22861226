// What counts against a deployer's quotas: their services' specs, and how many tasks and volumes those ask for.

import { CronSchedule_Concurrency, type Mount } from "../../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { peakReplicas } from "../../../../proto/model/service/autoscale.ts";
import { completionsOf, isJob, maxConcurrentOf, scheduleOf } from "../../../../proto/model/service/mode.ts";
import { meetsPlacement } from "../../../../proto/model/service/placement.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { updatePlanOf } from "../../../../proto/model/service/update-plan.ts";
import { specStillNeeded } from "../../../../proto/model/service/working-spec.ts";
import { ownsStack } from "../../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import { isPerSlot } from "../../../../proto/model/volume/storage.ts";
import { RUNS_MAX } from "../../../mechanisms/orchestrator/jobs/schedule.ts";
import { plannedServices } from "../../../mechanisms/volumes/names.ts";
import { liveServices } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { StackNames } from "../stack-names.ts";

export interface QuotaScope {
  readonly view: ReadTx;
  /** The services and revisions before a request. `view` may already include its writes. */
  readonly original: ReadTx;
  readonly user: NormalizedUser;
  readonly names: StackNames;
}

/** For counting outside a request. */
export function quotaScopeOf(view: ReadTx, user: NormalizedUser): QuotaScope {
  return { view, original: view, user, names: new StackNames(view, user) };
}

/** What runs before the request, or may run without another one. A service can have several. */
export function currentSpecs({ original, user, view }: QuotaScope): readonly NormalizedServiceSpec[] {
  const live = liveServices(original).flatMap((service) => [service.spec, specStillNeeded(service)]);
  const planned = plannedServices(view).map(({ spec }) => spec);
  return [...live, ...planned]
    .filter((spec) => spec !== undefined)
    .filter(({ labels }) => ownsStack(user, labels[STACK_LABEL]));
}

/** How many names the mount's source expands to. */
export function slotCount(spec: NormalizedServiceSpec, mount: Mount): number {
  return isPerSlot(mount) ? (peakReplicas(spec) ?? 1) : 1;
}

/** The most tasks that the spec asks for at once. */
export function peakTasks(view: ReadTx, spec: NormalizedServiceSpec): number {
  const concurrent = maxConcurrentOf(spec);
  // A global service counts at least once, because its constraints may match a node later.
  const onNodes = (): number =>
    Math.max(1, view.nodes.all().filter((node) => meetsPlacement(node, spec.task.placement)).length);
  const tasks =
    concurrent === undefined ? (peakReplicas(spec) ?? onNodes()) : Math.min(concurrent, completionsOf(spec) ?? 0);
  if (isJob(spec)) return scheduleOf(spec)?.concurrency === CronSchedule_Concurrency.ALLOW ? tasks * RUNS_MAX : tasks;
  const surges = [spec.update, spec.rollback].map(updatePlanOf).map((plan) => (plan.startFirst ? plan.parallelism : 0));
  return tasks + Math.min(tasks, Math.max(...surges));
}
