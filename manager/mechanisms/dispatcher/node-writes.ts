// The dispatcher's writes to nodes and tasks. Each re-reads the transaction and may turn out to be a no-op.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import { because } from "../../../proto/base/reason.ts";
import type { HostReport } from "../../../proto/gen/maintenance.ts";
import { Node, NodeDescription, NodeStatus_State, Service, Task } from "../../../proto/gen/objects.ts";
import { encoded } from "../../../proto/model/encoded.ts";
import { withFirstPull } from "../../../proto/model/image/first-pull.ts";
import { LOCKED_MESSAGE } from "../../../proto/model/autolock/locked.ts";
import { LEFT_MESSAGE, hasLeftCluster } from "../../../proto/model/monitoring/conditions.ts";
import type { NormalizedNode, NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState, isTerminal } from "../../../proto/model/task/state.ts";
import { withStatus } from "../../../proto/model/task/times.ts";
import { type Progress, withTaskMessage } from "../../../proto/model/task/status.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { isSoleSharedWriter } from "../volumes/writers.ts";
import type { Write } from "./batch-writer.ts";
import { keyGeneration, withOwnKeys } from "./network/tunnel-keys.ts";
import { type CheckedUpdate, supersedes } from "./status-reports.ts";

/** Marks the node ready and stores its description and address. */
export function nodeReady(
  nodeId: string,
  seen: { readonly description: NodeDescription; readonly addr: string },
): Write {
  return onNode(nodeId, (node, tx) => {
    const reported = withOwnKeys(tx, nodeId, seen.description);
    const description = equalDescriptions(node.description, reported) ? node.description : reported;
    const status = { state: NodeStatus_State.READY, message: "", addr: seen.addr };
    const same =
      description === node.description &&
      node.mayRejoin === undefined &&
      node.status.state === status.state &&
      node.status.message === "" &&
      node.status.addr === seen.addr;
    return same
      ? node
      : {
          ...node,
          description,
          status,
          mayRejoin: undefined,
          tunnelKeyGeneration: keyGeneration(tx, node, description),
        };
  });
}

/** Sets the node's state, unless `stale` returns true when the write runs. */
export function nodeState(
  nodeId: string,
  change: {
    readonly state: NodeStatus_State;
    readonly message: string;
    readonly stale: () => boolean;
    readonly hostAnswers?: true | undefined;
    readonly isLocked?: boolean | undefined;
  },
): Write {
  return (tx) =>
    onNode(nodeId, (node) => {
      if (change.stale() || node.status.state === change.state) return node;
      const { state, message, hostAnswers } = change;
      const downAtMs = state === NodeStatus_State.DOWN ? tx.atMs : undefined;
      const status = { ...node.status, state, message, why: undefined, downAtMs, hostAnswers };
      const spec = state === NodeStatus_State.DOWN ? specWhenLost(tx, node) : node.spec;
      return withLock({ ...node, spec, status }, change.isLocked === true);
    })(tx);
}

/**
 * Returns the spec for a node that has just gone down. Forcing the drain of a down node is the operator's confirmation
 * that its tasks have stopped. A drain that was forced while the node was up confirms nothing, so it becomes an
 * ordinary drain if a task there may still write to shared storage.
 */
function specWhenLost(tx: WriteTx, { id, spec }: NormalizedNode): NormalizedNode["spec"] {
  const mayWrite = (task: NormalizedTask): boolean => {
    const service = tx.services.get(task.serviceId);
    return service !== undefined && isSoleSharedWriter(tx, service, task);
  };
  return spec.drainForce && tx.tasks.byNode(id).some(mayWrite) ? { ...spec, drainForce: false } : spec;
}

/**
 * Records that the node has left. If its tasks took long to stop, missed heartbeats have already marked it down, and
 * that time is kept.
 */
export function nodeLeft(nodeId: string, stale: () => boolean): Write {
  return onNode(nodeId, (node, tx) => {
    const { addr, downAtMs = tx.atMs } = node.status;
    const status = { state: NodeStatus_State.DOWN, message: LEFT_MESSAGE, why: because("node-left"), addr, downAtMs };
    return stale() ? node : { ...node, status };
  });
}

export function nodeMemory(nodeId: string, memoryNearlyFull: true | undefined): Write {
  return onNode(nodeId, (node) => (node.memoryNearlyFull === memoryNearlyFull ? node : { ...node, memoryNearlyFull }));
}

export function nodeHost(nodeId: string, host: HostReport): Write {
  return onNode(nodeId, (node) => (equalValues(node.host, host) ? node : { ...node, host }));
}

export function nodeLocked(nodeId: string, isLocked: boolean): Write {
  return onNode(nodeId, (node) => withLock(node, isLocked));
}

/** Changes only the reason why a node is down. Returns the same object if there is no change. */
export function withLock(node: NormalizedNode, isLocked: boolean): NormalizedNode {
  const { locked = false, state } = node.status;
  if (state !== NodeStatus_State.DOWN || hasLeftCluster(node.status) || locked === isLocked) return node;
  const reason = isLocked
    ? { locked: true, message: LOCKED_MESSAGE }
    : { locked: undefined, message: "heartbeat failure" };
  return { ...node, status: { ...node.status, ...reason } };
}

/** Records that the host of a down node has also stopped responding. */
export function hostSilent(nodeId: string): Write {
  return onNode(nodeId, (node) =>
    node.status.hostAnswers === true ? { ...node, status: { ...node.status, hostAnswers: undefined } } : node,
  );
}

export function taskStatus(nodeId: string, { taskId, status }: CheckedUpdate): Write {
  return (tx) => {
    const task = tx.tasks.get(taskId);
    if (task?.nodeId !== nodeId || !supersedes(status, task.status)) return 0;
    const changed = withStatus(task, status, tx.atMs);
    tx.tasks.update(changed);
    return encoded(Task, changed).byteLength;
  };
}

/** It must follow the write of the status. */
export function firstPull({ taskId }: Pick<CheckedUpdate, "taskId">): Write {
  return (tx) => {
    const task = tx.tasks.get(taskId);
    const service = task && withFirstPull(tx, task);
    if (service === undefined) return 0;
    tx.services.update(service);
    return encoded(Service, service).byteLength;
  };
}

/** Marks a task that will never get another status report. */
export function taskOrphaned(taskId: string, change: Progress & { readonly nowMs: UnixMs }): Write {
  return (tx) => {
    const task = tx.tasks.get(taskId);
    if (task === undefined || task.status.state < TaskState.ASSIGNED || isTerminal(task.status.state)) return 0;
    const status = { ...withTaskMessage(task.status, change), state: TaskState.ORPHANED, atMs: change.nowMs };
    const changed = { ...task, status };
    tx.tasks.update(changed);
    return encoded(Task, changed).byteLength;
  };
}

function onNode(nodeId: string, change: (node: NormalizedNode, tx: WriteTx) => NormalizedNode): Write {
  return (tx: WriteTx) => {
    const node = tx.nodes.get(nodeId);
    if (node === undefined) return 0;
    const changed = change(node, tx);
    if (changed === node) return 0;
    tx.nodes.update(changed);
    return encoded(Node, changed).byteLength;
  };
}

function equalDescriptions(a: NodeDescription, b: NodeDescription): boolean {
  return Buffer.compare(encoded(NodeDescription, a), encoded(NodeDescription, b)) === 0;
}
