// Warns about log settings that the state of the cluster keeps from taking effect.

import type { ServiceSpec } from "../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { COLLECTOR_DRIVERS, REDIS_DRIVER, logConfigOf } from "../../../proto/model/task/log-driver.ts";
import { wantsToRun } from "../../../proto/model/task/state.ts";
import { LOG_CONFIG } from "../../../proto/model/features.ts";
import { keepsOlderLog } from "../../../proto/model/task/version.ts";
import type { ReadTx } from "../../store/tx.ts";
import { liveServiceNamed } from "../../store/lookups.ts";
import { nodesBelow } from "./older-nodes.ts";

/** The store omits what older managers cannot hold. */
export function omittedLogWarnings(
  { spec }: { readonly spec?: ServiceSpec | undefined },
  stored: NormalizedService,
): string[] {
  if (spec?.task?.container?.logConfig === undefined || stored.spec.task.container.logConfig !== undefined) return [];
  return ["this log driver or log option is not stored: upgrade all managers, then set it again"];
}

export function logWarnings(view: ReadTx, spec: NormalizedServiceSpec): string[] {
  const { container } = spec.task;
  if (container.logDriver === REDIS_DRIVER && view.redisSettings.count() === 0)
    return ["the cluster has no Redis: logs stay on the nodes until 'tsswarm swarm update --redis-url-stdin' sets one"];
  if (container.logConfig === undefined) return [];
  if (nodesBelow(view, LOG_CONFIG.level).length > 0)
    return ["nodes that are not upgraded ignore this log driver or log option"];
  const { driver } = logConfigOf(container);
  const stored = liveServiceNamed(view, spec.name);
  if (stored === undefined) return [];
  const isKept = view.tasks
    .byService(stored.id)
    .some((task) => wantsToRun(task.desiredState) && keepsOlderLog(task, stored));
  if (!isKept || (!COLLECTOR_DRIVERS.includes(driver) && container.logDriver !== driver)) return [];
  return [
    `in an upgraded cluster, running tasks keep their log settings until they are replaced: run 'tsswarm service update --force ${spec.name}'`,
  ];
}
