// Warns about log settings that the state of the cluster keeps from taking effect.

import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { REDIS_DRIVER } from "../../../proto/model/task/log-driver.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export function logWarnings(view: ReadTx, spec: NormalizedServiceSpec): WarningText[] {
  const { container } = spec.task;
  if (container.logDriver === REDIS_DRIVER && view.redisSettings.count() === 0)
    return [
      asWarning(
        "logs-without-redis",
        "the cluster has no Redis: logs stay on the nodes until 'tsswarm swarm update --redis-url-stdin --redis-worker-url-stdin' sets one",
      ),
    ];
  return [];
}
