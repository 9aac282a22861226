// How a user, or the leader, starts each kind of long operation, and how its own record shows that it proceeds.

import assert from "node:assert/strict";
import { saveRecord } from "../../../../deploy/migrate/record.ts";
import type { Migration } from "../../../../deploy/migrate/record.ts";
import { theCluster } from "../../../../manager/persistence/store/lookups.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { hasReason } from "../../../../proto/base/errors.ts";
import { RestoreVolumeRequest, StartBackupRequest } from "../../../../proto/gen/backup-control.ts";
import { UpdateClusterRequest, UpdateServiceRequest } from "../../../../proto/gen/control.ts";
import { MaintenanceStep_State, StartRebootRequest, StartUpgradeRequest } from "../../../../proto/gen/maintenance.ts";
import { RestoreHold } from "../../../../proto/gen/objects.ts";
import { Recovery } from "../../../../proto/gen/recovery.ts";
import { RestoreTestRequest } from "../../../../proto/gen/restore-tests.ts";
import { NodeRole, type NodeSpec, NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { StackSpec } from "../../../../proto/gen/stacks.ts";
import { FailoverVolumeRequest, UseVolumeRequest, VolumeDisk_State } from "../../../../proto/gen/volumes.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import type { OperationKind } from "../../../../proto/model/operation.ts";
import { isUpdateInProgress } from "../../../../proto/model/service/update-plan.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../../proto/rpc/stack-messages.ts";
import { packageOf } from "../../../support/clusters/fake-host.ts";
import { LOCAL, clientOf } from "../../../support/clusters/network-control.ts";
import { local, specOf } from "../../../support/clusters/volume-cluster.ts";
import type { OperationsCluster, Side } from "./operations-cluster.ts";

interface Start {
  /** `isRepeat` selects a request that differs from the first one, which would only be repeated. */
  request(cluster: OperationsCluster, side: Side, isRepeat: boolean): Promise<unknown>;
  /** Absent if an accepted request always proceeds. */
  proceeds?(cluster: OperationsCluster, side: Side): boolean;
  /** The error with which the passes have given it up. */
  errorOf?(cluster: OperationsCluster, side: Side): string;
}

const NEXT = "99.0.0-1";

export const STARTS: Readonly<Record<OperationKind, Start>> = {
  deploy: {
    request: ({ control }, { name }) => {
      const services = [{ spec: specOf(`${name}_app`, []), dependsOn: [], preDeploy: false }];
      return collectPages(control.deployStack(stackMessages({ ...StackSpec.create({ name }), services }, {}), LOCAL));
    },
  },
  update: {
    request: (cluster, { name }) =>
      update(cluster, `web-${name}`, (task) => ({ ...task, forceUpdate: task.forceUpdate + 1 })),
    proceeds: (cluster, { name }) => isUpdateInProgress(cluster.service(`web-${name}`).updateStatus),
  },
  drain: { request: (cluster, { spare }) => updateNode(cluster, spare, { availability: NodeSpec_Availability.DRAIN }) },
  move: {
    request: ({ control }, { name, replica, target }, isRepeat) =>
      control.moveVolume({ name, nodeRef: isRepeat ? replica : target, fromRef: "", dryRun: false }, LOCAL),
    proceeds: ({ view }, { name }) => view.volumeMoves.all().some((m) => m.volumes.includes(name) && m.startedAtMs > 0),
  },
  backup: {
    request: ({ control }, { name }) =>
      control.startBackup(StartBackupRequest.create({ volume: name, destination: "disk" }), LOCAL),
    proceeds: (cluster, side) => hasJob(cluster, side, "backup"),
  },
  restore: {
    // --overwrite overrides some conflicts, so it is added only after the request has passed them.
    request: ({ control }, { name }) => {
      const request = RestoreVolumeRequest.create({ volume: name });
      return control.restoreVolume(request, LOCAL).catch((error: unknown) => {
        if (hasReason(error, "operation-running")) throw error;
        assert.match(String(error), /add --overwrite/);
        return control.restoreVolume({ ...request, overwrite: true }, LOCAL);
      });
    },
  },
  "restore-test": {
    request: ({ control }, { home, name }) =>
      control.startRestoreTest(RestoreTestRequest.create({ volume: name, nodeRef: home }), LOCAL),
  },
  failover: {
    request: ({ control }, { name, replica, target }, isRepeat) =>
      control.failoverVolume(
        FailoverVolumeRequest.create({ name, nodeRef: isRepeat ? target : replica, force: true }),
        LOCAL,
      ),
  },
  activation: {
    // Choosing a copy takes a node's work only if that copy is unusable.
    request: (cluster, { home, name }) => {
      cluster.setDisk(`${home}.${name}`, { state: VolumeDisk_State.SEALED });
      cluster.reportVolumes(home);
      return cluster.control.useVolume(UseVolumeRequest.create({ name, nodeRef: home }), LOCAL);
    },
  },
  growth: sizing("resize"),
  conversion: sizing("convert"),
  // These two are part of a restored cluster's first state.
  "cluster-restore": {
    request: (cluster) => {
      cluster.lose("m3");
      cluster.patch({ restore: RestoreHold.create({ restoredAtMs: cluster.nowMs, unreportedNodeIds: ["m3"] }) });
      return Promise.resolve();
    },
  },
  recovery: {
    request: (cluster) => {
      const volumes = [{ name: "lost", hostname: "absent", backup: { id: "1", destination: "disk" } }];
      cluster.patch({ recovery: Recovery.fromPartial({ startedAtMs: cluster.nowMs, volumes }) });
      return Promise.resolve();
    },
  },
  "ca-rotation": {
    request: ({ control, view }) =>
      control.updateCluster(
        UpdateClusterRequest.create({ version: theCluster(view).meta.version, rotateRoot: {} }),
        LOCAL,
      ),
  },
  "role-change": { request: (cluster, { target }) => updateNode(cluster, target, { role: NodeRole.MANAGER }) },
  replacement: {
    request: (cluster) => cluster.loseManager(),
    proceeds: ({ nowMs, view }) => theCluster(view).managers?.replacement?.startedAtMs === nowMs,
  },
  upgrade: {
    request: ({ control }) =>
      control.startUpgrade({ ...StartUpgradeRequest.create({ version: NEXT }), packages: [packageOf(NEXT)] }, LOCAL),
  },
  reboot: {
    request: ({ control }, { home }) =>
      control.startReboot(StartRebootRequest.create({ nodeRefs: [home], allowDowntime: true }), LOCAL),
    proceeds: ({ view }) => theCluster(view).maintenance?.steps[0]?.state === MaintenanceStep_State.RESTARTING,
  },
  migration: { request: (cluster, { name }) => saveMigration(cluster, { stacks: [name] }) },
};

/** Writes the record as `tsswarm migrate` does. */
export function saveMigration({ control }: OperationsCluster, change: Partial<Migration>): Promise<Migration> {
  const client = { control: () => Promise.resolve(clientOf(control)), clock: systemClock, signal: LOCAL.signal };
  return saveRecord(client as Parameters<typeof saveRecord>[0], {
    stacks: ["shop"],
    services: [],
    copies: [],
    created: { network: [], secret: [], config: [] },
    nodeIds: [],
    attemptId: "first",
    target: "tsswarm",
    phase: "prepare",
    owner: "docker",
    serving: "docker",
    ...change,
  });
}

/** A size in the service's mount grows a volume that has one, and converts a plain one. */
function sizing(work: "convert" | "resize"): Start {
  return {
    request: (cluster, { name }) =>
      update(cluster, `db-${name}`, ({ container, ...task }) => {
        const volumeOptions = { ...container.mounts[0]?.volumeOptions, size: "2G" };
        return { ...task, container: { ...container, mounts: [local(name, { volumeOptions })] } };
      }),
    proceeds: (cluster, side) => hasJob(cluster, side, work),
    errorOf: (cluster, { name }) => cluster.service(`db-${name}`).updateStatus?.reason ?? "",
  };
}

function hasJob({ view }: OperationsCluster, { name }: Side, kind: string): boolean {
  return view.volumeJobs.byVolume(name).some(({ work }) => work?.$case === kind);
}

function update(
  cluster: OperationsCluster,
  id: string,
  taskOf: (task: NormalizedServiceSpec["task"]) => NormalizedServiceSpec["task"],
): Promise<unknown> {
  const { meta, spec } = cluster.service(id);
  const request = {
    ...UpdateServiceRequest.create({ id, version: meta.version }),
    spec: { ...spec, task: taskOf(spec.task) },
  };
  return cluster.control.updateService(request, LOCAL);
}

function updateNode({ control, view }: OperationsCluster, id: string, change: Partial<NodeSpec>): Promise<unknown> {
  const { meta, spec } = view.nodes.get(id) ?? assert.fail(id);
  return control.updateNode({ id, version: meta.version, spec: { ...spec, ...change } }, LOCAL);
}
