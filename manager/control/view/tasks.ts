// What viewers see of services and tasks.

import type { VirtualAddress } from "../../../proto/gen/networks.ts";
import { isPulling, errorOfTask } from "../../../proto/model/task/status.ts";
import { noteOf } from "../../../proto/model/note.ts";
import type * as Objects from "../../../proto/gen/objects.ts";
import type { RouteList } from "../../../proto/gen/route-specs.ts";
import { withoutCause } from "../../../proto/model/users/hidden.ts";
import { logConfig } from "./container.ts";
import { type Mask, each, maskOf } from "./mask.ts";
import { meta } from "./objects.ts";
import { closedPorts, routeConfig, routeTargets } from "./routes.ts";
import { genericResources, ports, resources, serviceSpec, taskSpec } from "./specs.ts";
import { progressText, taskError, reasonMask } from "./text.ts";
import type { ImageVolumes } from "../../../proto/gen/specs.ts";

export const service: Mask<Objects.Service> = maskOf<Objects.Service>()(
  [
    "id",
    "specVersion",
    "pendingDelete",
    "revision",
    "movesLeft",
    "movedAtMs",
    "spreadVolumes",
    "inheritsMetadata",
    "unlimitedVersion",
  ],
  {
    meta,
    spec: serviceSpec,
    previousSpec: serviceSpec,
    workingSpec: serviceSpec,
    optionalLimits: resources,
    plainLogins: maskOf<RouteList>()([], { routes: each(routeConfig) }),
    firstPull: maskOf<Objects.FirstPull>()(["image", "digest"], {}),
    maintenance: maskOf<Objects.RouteMaintenance>()(["sites"], {}),
    scaling: maskOf<Objects.ScalingDecision>()(["atMs", "from", "to", "reason", "revision", "sinceVersion"], {}),
    updateStatus: maskOf<Objects.UpdateStatus>()(
      ["state", "startedAtMs", "completedAtMs", "failedSlots", "forgivenSlots", "canary"],
      {
        message: progressText,
        reason: (reason, { whyStopped }) => noteOf(reason, whyStopped).shown,
        why: reasonMask,
        whyStopped: reasonMask,
        trafficCanary: maskOf<Objects.TrafficCanary>()(["share", "durationMs", "tasks", "verdict"], {}),
      },
    ),
    jobStatus: maskOf<Objects.JobStatus>()(
      ["iteration", "startedAtMs", "nextRunAtMs", "skipped", "message", "specVersion", "forceUpdate", "halted"],
      { request: () => ({ env: [] }) },
    ),
    endpoint: maskOf<Objects.Endpoint>()([], {
      virtualAddresses: each(maskOf<VirtualAddress>()(["networkId", "address"], {})),
      ports,
    }),
  },
);

export const revision: Mask<Objects.Revision> = maskOf<Objects.Revision>()(
  ["id", "serviceId", "number", "author", "action"],
  { meta, spec: serviceSpec },
);

const status = maskOf<Objects.TaskStatus>()(["state", "atMs"], {
  message: (message, whole) => (isPulling(whole) ? message : withoutCause(message)),
  error: (_, whole) => taskError(errorOfTask(whole), whole),
  why: reasonMask,
  closedPorts,
  container: maskOf<Objects.ContainerStatus>()(
    ["containerId", "pid", "exitCode", "signal", "oomKilled", "addresses", "health", "pulledDigest"],
    { anonymousVolumes: maskOf<ImageVolumes>()(["paths"], {}) },
  ),
  ports,
});

export const task: Mask<Objects.Task> = maskOf<Objects.Task>()(
  [
    ...(["id", "specVersion", "serviceId", "serviceName", "serviceLabels", "slot", "nodeId", "desiredState"] as const),
    ...(["notBeforeMs", "generation", "restarts", "restartedAtMs", "quickFailures", "replaces", "cause"] as const),
    ...(["jobIteration", "runningAtMs", "endedAtMs"] as const),
  ],
  {
    meta,
    spec: taskSpec,
    status,
    ports,
    generic: genericResources,
    networks: each(maskOf<Objects.NetworkAttachment>()(["networkId", "addresses"], {})),
    kept: maskOf<Objects.KeptTask>()(["createdAtMs"], { service: () => undefined, networks: () => [] }),
    volumes: maskOf<Objects.TaskVolumes>()(["required", "requiredPaths", "servedPaths", "warning", "movesHome"], {
      pathMounts: () => [],
    }),
    defaultLog: logConfig,
    blocksMetadata: (blocks) => blocks,
    hasExclusiveData: (has) => has,
    renewsVolumes: (renews) => renews,
    routeTargets: maskOf<Objects.RouteTargets>()([], { targets: routeTargets }),
  },
);
