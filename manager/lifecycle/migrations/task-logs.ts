// Releases before 0.3.0 dropped the log settings of a service, so a task from then lacks those that its service has
// gained since. Releases 0.3.0 and 0.4.0 counted such a task as up to date, and this keeps it from being replaced.

import { equalValues } from "../../../proto/base/equal.ts";
import { LogConfig } from "../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { isRollback } from "../../../proto/model/service/update-plan.ts";
import { COLLECTOR_DRIVERS } from "../../../proto/model/task/log-driver.ts";
import { isOutdated } from "../../../proto/model/task/outdated.ts";
import { wantsToRun } from "../../../proto/model/task/state.ts";
import { liveServices } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import type { Migration } from "./migration.ts";

/**
 * Such a task gets its service's spec version. Every task also gets a `defaultLog`, which marks it as migrated, so that
 * a later change of the log settings does replace it.
 */
export const TASK_LOGS: Migration = {
  name: "tasks without log settings",
  level: 5,
  when: "at once",
  changes: {
    task: (task, view) => {
      const service = view.services.get(task.serviceId);
      if (task.defaultLog !== undefined || service === undefined || !wantsToRun(task.desiredState)) return task;
      const { specVersion } = wasUpToDate(view, task, service) ? service : task;
      return { ...task, specVersion, defaultLog: LogConfig.create() };
    },
  },
  *oldBehavior(view) {
    for (const service of liveServices(view)) {
      const { name } = service.spec;
      const isKept = (task: NormalizedTask): boolean =>
        wantsToRun(task.desiredState) && task.specVersion === service.specVersion && lacksLogConfig(task, service);
      if (view.tasks.byService(service.id).some(isKept))
        yield {
          id: `old-log-settings/${name}`,
          detail: `running tasks of service ${name} do not use its log settings`,
          remedy: `run "tsswarm service update --force ${name}"`,
        };
    }
  },
};

function lacksLogConfig(task: NormalizedTask, service: NormalizedService): boolean {
  return task.spec.container.logConfig === undefined && service.spec.task.container.logConfig !== undefined;
}

/**
 * Whether the task differs from its service only by the dropped log settings. It is outdated after all if the user
 * chose them on purpose: they replaced other log settings, or a service outside any stack sends its logs to a
 * collector.
 */
function wasUpToDate(view: ReadTx, task: NormalizedTask, service: NormalizedService): boolean {
  const { labels, logConfig } = service.spec.task.container;
  if (logConfig === undefined || !lacksLogConfig(task, service)) return false;
  const before = isRollback(service.updateStatus) ? undefined : service.previousSpec?.task.container.logConfig;
  if (before !== undefined && !equalValues(before, logConfig)) return false;
  if (!(STACK_LABEL in labels) && COLLECTOR_DRIVERS.includes(logConfig.driver)) return false;
  const container = { ...task.spec.container, logConfig };
  return !isOutdated(view, { ...task, spec: { ...task.spec, container } }, service);
}
