// Makes the leader's API linearizable. Reads wait for a read barrier, and a successful write is confirmed by its
// commit. A write that was rejected against possibly stale state is retried once.

import { type ErrorCode, isSwarmError } from "../../../proto/base/errors.ts";
import { ControlService } from "../../../proto/gen/control.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { ClusterControl } from "../../mechanisms/calls/cluster-control.ts";
import type { GroupLog } from "../../persistence/replication/group-log.ts";
import { notAppliedError } from "../../persistence/store/not-applied.ts";
import type { Store } from "../../persistence/store/store.ts";

export interface LinearizableOptions {
  readonly log: Pick<GroupLog, "readBarrier">;
  readonly store: Pick<Store, "version">;
}

/** Errors that stale state can cause. */
const STATEFUL: readonly ErrorCode[] = [
  "NotFound",
  "AlreadyExists",
  "FailedPrecondition",
  "OutOfSequence",
  "InvalidArgument",
  "PermissionDenied",
];

type Streamed = {
  [K in keyof ControlService]: ControlService[K]["responseStream"] extends true ? K : never;
}[keyof ControlService];
type Unary = Exclude<keyof ClusterControl, Streamed>;

/** The read-only calls. */
export const CONTROL_READS: readonly (keyof ClusterControl)[] = [
  "getCluster",
  "getUnlockKey",
  "getRestore",
  "getRecovery",
  "getMaintenance",
  "getFailover",
  "listNodes",
  "getNode",
  "listJoinTokens",
  "listClusterVolumes",
  "listStackVolumes",
  "listDirectoryVolumes",
  "compareDirectory",
  "listVolumeOperations",
  "listOperations",
  "getOperation",
  "listBackupDestinations",
  "listBackupStates",
  "listBackupSummaries",
  "listTrash",
  "listBackups",
  "listVolumeHistory",
  "watchBackup",
  "listNetworks",
  "getNetwork",
  "networkDoctor",
  "getTunnel",
  "listServices",
  "getService",
  "listRevisions",
  "getStackImages",
  "getStackVersions",
  "listReleases",
  "exportRelease",
  "planDataRollback",
  "getStackVariables",
  "listRoutes",
  "getRouteCa",
  "listTasks",
  "getTask",
  "listRegistryLogins",
  "listWebhooks",
  "listAlerts",
  "checkCluster",
  "checkImages",
  "listUsers",
  "getUser",
  "getCurrentUser",
  "getSso",
  "getQuotaUse",
  "listFiles",
  "getFile",
  "why",
  "planService",
  "whatIf",
  "planDrain",
  "planNodeUpdate",
  "watch",
  "watchDeployment",
  "logs",
  "stats",
  "capsules",
];

export function linearizableControl(control: ClusterControl, options: LinearizableOptions): ClusterControl {
  const barrier = ({ signal }: CallContext): Promise<void> => catchUp(options, signal);
  const read =
    <K extends Unary>(name: K) =>
    async (request: Parameters<ClusterControl[K]>[0], context: CallContext): Promise<unknown> => {
      await barrier(context);
      return call(control, name)(request, context);
    };
  const write =
    <K extends Unary>(name: K) =>
    (request: Parameters<ClusterControl[K]>[0], context: CallContext): Promise<unknown> =>
      retryIfStale(options, context.signal, () => call(control, name)(request, context));
  const stream = (name: Streamed) =>
    async function* (request: never, context: CallContext): AsyncGenerator {
      await barrier(context);
      yield* (control[name] as (request: never, context: CallContext) => AsyncIterable<unknown>)(request, context);
    };
  const reads: readonly string[] = CONTROL_READS;
  const entries = Object.keys(control).map((name) => {
    if (isStreamed(name)) return [name, stream(name)];
    return [name, reads.includes(name) ? read(name as Unary) : write(name as Unary)];
  });
  return Object.fromEntries(entries) as ClusterControl;
}

function isStreamed(name: string): name is Streamed {
  return ControlService[name as keyof ControlService].responseStream;
}

/** Wraps unary handlers that commit on success, so that their rejections are linearizable too. */
export function linearizableWrites<
  H extends { readonly [name: string]: (request: never, context: CallContext) => Promise<unknown> },
>(handlers: H, options: LinearizableOptions): H {
  const entries = Object.entries(handlers).map(([name, handler]) => [
    name,
    (request: never, context: CallContext) => retryIfStale(options, context.signal, () => handler(request, context)),
  ]);
  return Object.fromEntries(entries) as H;
}

/** Runs the action, and runs it once more if it was rejected against state that turns out to be stale. */
async function retryIfStale<T>(
  options: LinearizableOptions,
  signal: AbortSignal,
  action: () => Promise<T>,
): Promise<T> {
  const { version } = options.store;
  try {
    return await action();
  } catch (error) {
    if (!isSwarmError(error, ...STATEFUL)) throw error;
    await catchUp(options, signal);
    if (options.store.version === version) throw error;
    return await action();
  }
}

/** Resolves when all earlier commits are applied locally. A failure here cannot have changed anything. */
async function catchUp({ log }: LinearizableOptions, signal: AbortSignal): Promise<void> {
  try {
    await log.readBarrier(signal);
  } catch (error) {
    if (!isSwarmError(error, "Unavailable")) throw error;
    throw notAppliedError(error.message, { cause: error, reason: error.reason });
  }
}

function call(control: ClusterControl, name: Unary): (request: unknown, context: CallContext) => Promise<unknown> {
  return control[name] as (request: unknown, context: CallContext) => Promise<unknown>;
}
