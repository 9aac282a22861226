// A scripted daemon on which every kind of work is in progress until a set time, and which has one outage.

import { VERSION } from "../../../deploy/version.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { BackupProgress } from "../../../proto/gen/backup-control.ts";
import { VolumeRestore_Phase } from "../../../proto/gen/backups.ts";
import { RootRotation_Phase } from "../../../proto/gen/ca-rotation.ts";
import { ControlService, NetworkDoctorResponse, WatchMessage, type WatchRequest } from "../../../proto/gen/control.ts";
import { FileDetails } from "../../../proto/gen/files.ts";
import { LocalService } from "../../../proto/gen/local.ts";
import { MaintenanceResponse, Maintenance_State } from "../../../proto/gen/maintenance.ts";
import { Cluster, Node, NodeStatus_State, Service } from "../../../proto/gen/objects.ts";
import { Operation, Operation_State } from "../../../proto/gen/operations.ts";
import { StackImage } from "../../../proto/gen/promotion.ts";
import { RecoveryStatus } from "../../../proto/gen/recovery.ts";
import { ListRoutesResponse } from "../../../proto/gen/routes.ts";
import { type DeployStackRequest, DeploymentProgress, StackService } from "../../../proto/gen/stacks.ts";
import { TrashRow } from "../../../proto/gen/trash-control.ts";
import { NodeTunnel } from "../../../proto/gen/tunnel-control.ts";
import { VolumeMove, VolumeMove_Phase } from "../../../proto/gen/volume-moves.ts";
import { normalizeService } from "../../../proto/model/objects.ts";
import { DeploymentState } from "../../../proto/model/service/stack.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import type { CallOptions, Service as RpcService } from "../../../proto/rpc/methods.ts";
import { makeTask } from "../fixtures/tasks.ts";
import type { CommandSetup } from "./run-command.ts";

export interface Script {
  readonly clock: Clock;
  readonly doneMs: number;
  /** With 0, the outage starts right after the command's write. */
  readonly outageFromMs: number;
  readonly outageUntilMs: number;
  /** Calls fail with each of these in turn. */
  readonly errors: readonly Error[];
  /** Watches end without an error. */
  readonly endsCleanly?: boolean;
}

const WRITES =
  /^(apply|cancel|create|deploy|end|failover|init|move|remove|restore|resume|rollback|set|start|steer|update)/;
const WATCH_MS = 500;

export class WaitingDaemon {
  readonly writes: string[] = [];
  failures = 0;
  readonly #script: Script;

  constructor(script: Script) {
    this.#script = script;
  }

  clients(): Pick<CommandSetup, "control" | "local"> {
    return { control: this.#client(ControlService), local: this.#client(LocalService) };
  }

  #client(service: RpcService): object {
    const { clock, doneMs, endsCleanly = false, errors, outageFromMs, outageUntilMs } = this.#script;
    const isOut = (): boolean =>
      (clock.now() > 0 || this.writes.length > 0) && clock.now() >= outageFromMs && clock.now() < outageUntilMs;
    const methods = Object.entries(service).map(([name, method]) => {
      const respond = async (
        request: WatchRequest & { dryRun?: boolean; ref?: string },
        { signal }: CallOptions,
      ): Promise<object> => {
        await Promise.resolve();
        signal.throwIfAborted();
        if (isOut()) throw errors[this.failures++ % errors.length] as Error;
        // The stack in the trash has no volumes, so only its deploy writes.
        const isCheck =
          request.dryRun === true ||
          (name === "deployStack" && (await isDryRun(request))) ||
          (name === "restoreTrash" && request.ref === "shop");
        if (WRITES.test(name) && !isCheck) this.writes.push(name);
        const fields = responses(clock.now() >= doneMs, this.writes)[name]?.(request);
        return { ...(method.responseDeserialize(Buffer.alloc(0)) as object), ...fields };
      };
      async function* stream(request: WatchRequest, options: CallOptions): AsyncGenerator<object> {
        let last = await respond(request, options);
        yield last;
        if (name === "watch") yield WatchMessage.create();
        while (/^(watch|maintain)/.test(name)) {
          await clock.sleep(WATCH_MS, options.signal);
          if (endsCleanly && isOut()) return;
          const next = await respond(request, options);
          if (JSON.stringify(next) !== JSON.stringify(last)) yield (last = next);
        }
      }
      return [name, method.responseStream ? stream : respond];
    });
    return Object.fromEntries(methods) as object;
  }
}

async function isDryRun(requests: unknown): Promise<boolean> {
  const [first] = await Array.fromAsync(requests as AsyncIterable<DeployStackRequest>);
  return first?.options?.dryRun === true;
}

const TASK = makeTask("t1");
const SPEC = { name: "web", task: TASK.spec, mode: { $case: "replicated", value: { replicas: 1 } } } as const;
const SERVICE = normalizeService(Service.create({ id: TASK.serviceId, spec: SPEC, previousSpec: SPEC }));

/** Other calls return empty messages. The node "w1" runs a task, and "edge" only a router. */
function responses(
  isDone: boolean,
  writes: readonly string[],
): Record<string, (request: WatchRequest & { ref?: string }) => object> {
  const { image } = TASK.spec.container;
  const phase = isDone ? VolumeMove_Phase.COMPLETE : VolumeMove_Phase.COPYING;
  const move = VolumeMove.create({
    id: "move",
    volumes: ["data"],
    sourceNodeId: "w1",
    targetNodeId: "w2",
    phase,
    drain: true,
  });
  const job = BackupProgress.create({
    state: { startedAtMs: isDone ? 0 : 1 },
    restore: isDone ? { phase: VolumeRestore_Phase.COMPLETE } : {},
    test: { endedAtMs: isDone ? 1 : 0 },
  });
  const rotation = isDone || writes.length === 0 ? undefined : { phase: RootRotation_Phase.TRUST };
  const cluster = (): Cluster => Cluster.create({ rootCa: { rotation } });
  const file = (): FileDetails =>
    FileDetails.create({ file: { spec: { name: "key" }, toUpdate: isDone ? [] : [SERVICE.id] } });
  const ended = writes.includes("cancelDeployment") ? DeploymentState.ROLLED_BACK : DeploymentState.COMPLETE;
  const maintained = writes.includes("endMaintenance") ? Maintenance_State.ROLLED_BACK : Maintenance_State.COMPLETED;
  const outcome = writes.includes("cancelOperation") ? Operation_State.CANCELLED : Operation_State.SUCCEEDED;
  const operation = Operation.create({
    id: "move-1",
    state: isDone ? outcome : Operation_State.RUNNING,
    cancellable: true,
  });
  return {
    version: () => ({ version: VERSION }),
    info: () => ({ isManager: true, clusterId: "cluster1" }),
    watch: ({ kinds, serviceId }) => {
      const starting = makeTask("t1", { state: isDone ? TaskState.RUNNING : TaskState.STARTING });
      const stopping = makeTask("t1", {
        state: isDone ? TaskState.SHUTDOWN : TaskState.RUNNING,
        desired: TaskState.SHUTDOWN,
      });
      const objects = [
        { $case: "service", value: SERVICE },
        { $case: "task", value: serviceId === "" ? { ...stopping, nodeId: "w1" } : starting },
        { $case: "volumeMove", value: move },
      ] as const;
      return WatchMessage.create({
        changes: objects.flatMap((object) => (kinds.includes(object.$case) ? { object } : [])),
      });
    },
    getService: () => SERVICE,
    steerUpdate: () => SERVICE,
    createService: () => ({ service: SERVICE }),
    updateService: () => ({ service: SERVICE }),
    listRoutes: () =>
      ListRoutesResponse.create({
        config: { drainDelayMs: 1_000 },
        routers: [{ nodeId: "edge", draining: isDone }],
        routes: [{ certificates: [{ host: "example.com" }], pendingNodeIds: isDone ? [] : ["edge"] }],
      }),
    watchDeployment: () => DeploymentProgress.create({ deployment: isDone ? { state: ended } : {} }),
    getStackImages: () => ({
      images: [StackImage.create({ service: "web", image, digest: `sha256:${"1".repeat(64)}` })],
    }),
    exportRelease: () => ({ services: [StackService.create({ spec: SPEC })] }),
    getNode: ({ ref = "" }) => Node.create({ id: ref, status: isDone ? { state: NodeStatus_State.READY } : {} }),
    networkDoctor: () => NetworkDoctorResponse.create({ nodes: [{ id: "w1" }] }),
    planDrain: () => ({ tasks: [], moves: { volumes: [] } }),
    moveVolume: () => ({ move }),
    getFailover: () => ({ waitingFor: isDone ? "" : "the task" }),
    startBackup: () => ({ started: true, state: job.state }),
    restoreVolumes: () => ({ volumes: [{ restore: job.restore, skipped: "", error: "", warnings: [] }] }),
    restoreTrash: ({ ref }) =>
      ref === "shop" ? { rows: [TrashRow.create({ id: ref, name: ref, kind: "stack" })] } : { restores: [job.restore] },
    listTrash: () => ({ rows: isDone ? [] : [TrashRow.create({ id: "item", itemIds: ["item"] })] }),
    maintainBackupDestination: () => ({ isDone }),
    watchBackup: () => job,
    startReboot: () => ({ ...MaintenanceResponse.create({ maintenance: { reboot: {} } }), effects: [] }),
    getMaintenance: () =>
      MaintenanceResponse.create({
        maintenance: { upgrade: {}, state: isDone ? maintained : Maintenance_State.RUNNING },
      }),
    listOperations: () => ({ operations: isDone ? [] : [operation] }),
    getOperation: () => operation,
    getCluster: cluster,
    updateCluster: cluster,
    getUnlockKey: () => ({ key: "key", pending: isDone ? [] : [{ name: "m2", reachable: true }] }),
    getTunnel: () => ({ nodes: [NodeTunnel.create({ applied: isDone, entry: { rotateKey: !isDone } })] }),
    setFile: () => ({ ...file(), serviceIds: [SERVICE.id] }),
    getFile: file,
    applyRestore: () => ({ held: true }),
    getRestore: () => ({ held: !isDone, awaitedNodes: isDone ? [] : ["w1"] }),
    getRecovery: () => RecoveryStatus.create({ recovery: {}, services: [{ awaited: !isDone }] }),
  };
}
