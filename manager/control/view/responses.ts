// What viewers and deployers get in the responses of the cluster API, now or from history.

import { defined } from "../../../proto/base/assert.ts";
import { reworded } from "../../../proto/base/warning.ts";
import type { ListBackupStatesResponse } from "../../../proto/gen/backup-control.ts";
import type { GetRouteCaResponse } from "../../../proto/gen/certificates.ts";
import { ListedBackupDestination } from "../../../proto/gen/backup-control.ts";
import type * as Control from "../../../proto/gen/control.ts";
import type { NodeTunnel, TunnelStatus } from "../../../proto/gen/tunnel-control.ts";
import type { TunnelEntry } from "../../../proto/gen/tunnel.ts";
import type { Figures, StatsMessage, Traffic, Usage } from "../../../proto/gen/figures.ts";
import type { FileDetails, ListFilesResponse, VersionUse } from "../../../proto/gen/files.ts";
import { type Service, Task } from "../../../proto/gen/objects.ts";
import type { ListReleasesResponse, Release } from "../../../proto/gen/releases.ts";
import type { DeploymentProgress, ReleaseNote } from "../../../proto/gen/stacks.ts";
import type {
  ClusterVolume,
  ListClusterVolumesResponse,
  ListVolumeOperationsResponse,
  PendingVolumeOperation,
} from "../../../proto/gen/volumes.ts";
import { normalizeService, normalizeTask } from "../../../proto/model/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { HIDDEN, withoutCause } from "../../../proto/model/users/hidden.ts";
import { findService } from "../../lifecycle/services/services.ts";
import { reasonFor } from "../../features/why/reason.ts";
import { reasonOf } from "../../features/why/why.ts";
import type { Kind } from "../../persistence/store/kinds.ts";
import { checkedImages, listedAlerts } from "./alerts.ts";
import { type Mask, each, maskOf } from "./mask.ts";
import { file, network, node, tunnelSupport, protection } from "./objects.ts";
import { listedBackupSummaries } from "./restore-tests.ts";
import { certificateNote, listedRoutes } from "./routes.ts";
import { listedTrash } from "./trash.ts";
import { type Reader, owns, visibleObject } from "./visible.ts";
import type { ListOperationsResponse } from "../../../proto/gen/operations.ts";
import { operation } from "./operations.ts";
import type { StackVolumeProtection } from "../../../proto/gen/stack-failover.ts";

type Method = keyof Control.ControlService;
type Response<M extends Method> = ReturnType<Control.ControlService[M]["responseDeserialize"]>;

/** Every method with the permission "view" needs a row, or it is denied. */
export const RESPONSES: { readonly [M in Method]?: (reader: Reader) => Mask<Response<M>> } = {
  getCluster: (reader) => visible("cluster", reader),
  // The caller's own record.
  getCurrentUser: () => (user) => user,
  getQuotaUse: () => (use) => use,
  getNode: () => node,
  listNodes: () =>
    maskOf<Control.ListNodesResponse>()(["warnings", "needsRotationIds"], {
      nodes: each(node),
      programPorts: each(
        maskOf<Control.ProgramPort>()(["serviceId", "serviceName", "port", "nodes", "unlistedNodes"], {}),
      ),
    }),
  getTunnel: () =>
    maskOf<TunnelStatus>()(["inUse"], {
      nodes: each(
        maskOf<NodeTunnel>()(["nodeId", "name", "down", "problem", "applied"], {
          error: (text) => (text === "" ? "" : HIDDEN),
          support: tunnelSupport,
          entry: maskOf<TunnelEntry>()(
            ["address", "publicKey", "nextPublicKey", "port", "mtu", "rotateKey", "behindNat", "localAddr", "relay"],
            {},
          ),
        }),
      ),
    }),
  // A stack file needs only the name. Locations and errors describe the admin's storage.
  listBackupDestinations:
    () =>
    ({ destinations }) => ({
      destinations: destinations.map(({ destination, scheduled }) =>
        ListedBackupDestination.create({
          scheduled,
          destination: { name: destination?.name ?? "", repository: { url: HIDDEN } },
        }),
      ),
    }),
  listOperations: (reader) => maskOf<ListOperationsResponse>()([], { operations: each(operation(reader)) }),
  getOperation: operation,
  listVolumeOperations: () =>
    maskOf<ListVolumeOperationsResponse>()([], {
      operations: each(maskOf<PendingVolumeOperation>()(["kind", "volume", "hostname", "startedAtMs"], {})),
    }),
  listClusterVolumes: () =>
    maskOf<ListClusterVolumesResponse>()([], {
      volumes: each(
        maskOf<ClusterVolume>()(
          ["name", "nodeId", "hostname", "sizeBytes", "users", "homeOf", "status", "driver", "replicaAgeMs"],
          { protection },
        ),
      ),
      warnings: each((warning) => reworded(warning, withoutCause)),
    }),
  listBackupStates: (reader) =>
    maskOf<ListBackupStatesResponse>()([], { states: each(visible("backupState", reader)) }),
  listBackupSummaries: listedBackupSummaries,
  listTrash: () => listedTrash,
  listNetworks: () => maskOf<Control.ListNetworksResponse>()([], { networks: each(network) }),
  getNetwork: (reader) =>
    maskOf<Control.NetworkDetails>()(["tasksOmitted", "warnings", "encrypted"], {
      network,
      services: each(visible("service", reader)),
      tasks: each(maskOf<Control.NetworkTask>()(["id", "name", "serviceId", "nodeId", "addresses"], {})),
      use: each(maskOf<Control.SubnetUse>()(["subnet", "total", "used"], {})),
    }),
  getService: (reader) => visible("service", reader),
  steerUpdate: (reader) => visible("service", reader),
  updateService: (reader) =>
    maskOf<Control.UpdateServiceResponse>()(["warnings"], { service: visible("service", reader) }),
  listServices: (reader) =>
    maskOf<Control.ListServicesResponse>()([], {
      services: each(
        maskOf<Control.ServiceWithCounts>()(["runningTasks", "desiredTasks", "completedTasks", "isProtected"], {
          service: visible("service", reader),
        }),
      ),
    }),
  listRevisions: (reader) =>
    maskOf<Control.ListRevisionsResponse>()([], { revisions: each(visible("revision", reader)) }),
  listReleases: () =>
    maskOf<ListReleasesResponse>()([], {
      releases: each(
        maskOf<Release>()(
          [
            "stack",
            "number",
            "createdAtMs",
            "author",
            "outcome",
            "isRunning",
            "revertedBy",
            "isRollbackTarget",
            "snapshottedVolumes",
            "unreachableVolumes",
            "images",
          ],
          { note: maskOf<ReleaseNote>()(["action", "message", "commit", "isDirty"], {}) },
        ),
      ),
    }),
  listRoutes: ({ user, view }) =>
    listedRoutes(({ serviceId }) => owns(user, view.services.get(serviceId)?.spec.labels)),
  listAlerts: listedAlerts,
  checkImages: checkedImages,
  getRouteCa: () => maskOf<GetRouteCaResponse>()(["certPem"], {}),
  watchDeployment: (reader) =>
    maskOf<DeploymentProgress>()(["warnings"], {
      steps: each(visible("deploymentStep", reader)),
      deployment: visible("deployment", reader),
      protection: each(
        maskOf<StackVolumeProtection>()(["volume", "standbyHostname", "isCopying"], { problem: withoutCause }),
      ),
    }),
  getTask: (reader) => visible("task", reader),
  listTasks: (reader) => maskOf<Control.ListTasksResponse>()([], { tasks: each(visible("task", reader)) }),
  why,
  stats: () => stats,
  getFile: fileDetails,
  listFiles: (reader) => maskOf<ListFilesResponse>()([], { files: each(fileDetails(reader)) }),
  watch: (reader) =>
    maskOf<Control.WatchMessage>()(["version"], {
      changes: (changes) =>
        changes.flatMap(({ action, object }) => {
          const value = object && visibleObject(object.$case, object.value, reader);
          return value === undefined ? [] : [{ action, object: { ...object, value } as typeof object }];
        }),
    }),
};

function visible<T>(kind: Kind, reader: Reader): Mask<T> {
  return (object) => defined(visibleObject(kind, object, reader), `the mask of a ${kind}`);
}

function fileDetails({ user }: Reader): Mask<FileDetails> {
  return maskOf<FileDetails>()(["isEmpty"], {
    file,
    data: (data, details) => (data.length === 0 || owns(user, details.file?.spec?.labels) ? data : Buffer.from(HIDDEN)),
    versions: each(maskOf<VersionUse>()(["number", "createdAtMs", "services"], {})),
  });
}

/** Reasons quote errors, so they are derived again from the masked objects. */
function why(reader: Reader): Mask<Control.WhyResponse> {
  const { nowMs, request, user, view } = reader;
  // Only the answer for a service has notes or a reason, and it may have no task to identify it.
  const isOwn = (): boolean => owns(user, findService(view, (request as Control.RefRequest).ref).spec.labels);
  const task = visible<Task>("task", reader);
  const whyTask = maskOf<Control.WhyTask>()(["remedies", "hostname"], {
    task,
    history: each(task),
    verdicts: each(maskOf<Control.NodeVerdict>()(["nodeId", "hostname", "accepted", "refusals"], {})),
    reason: (reason, answer) => {
      const shown = normalizeTask(task(answer.task ?? Task.create()));
      return shown.status.state < TaskState.ASSIGNED ? reason : reasonFor(view, shown, nowMs);
    },
  });
  return maskOf<Control.WhyResponse>()(["scaling", "routes"], {
    certificates: each((note: string) => (isOwn() ? note : certificateNote(note))),
    tasks: each(whyTask),
    volumes: each(withoutCause),
    reason: (reason, { tasks }) => {
      if (reason === "" || isOwn()) return reason;
      const service = view.services.get(tasks[0]?.task?.serviceId ?? "");
      if (service === undefined) return withoutCause(reason);
      return reasonOf(normalizeService(visible<Service>("service", reader)(service)));
    },
  });
}

const usage = maskOf<Usage>()(
  [
    ...(["name", "tasks", "cpus", "cpusTotal", "memoryBytes", "memoryLimitBytes", "received", "sent"] as const),
    ...(["read", "written", "connections", "diskUsedBytes", "diskBytes"] as const),
  ],
  { traffic: maskOf<Traffic>()(["requests", "errors", "latencies"], {}) },
);

const stats = maskOf<StatsMessage>()(
  ["nodeId", "nodeName", "oldestMs", "services", "routedServices", "unknownServices"],
  {
    figures: each(maskOf<Figures>()(["atMs", "count"], { node: usage, services: each(usage), tasks: each(usage) })),
    warning: (warning) => warning && reworded(warning, withoutCause),
  },
);
