// Tracks node liveness. Heartbeats keep a node ready, and missed ones mark it down (sooner if its host also fails
// probes). After a day its tasks are orphaned. A new leader marks ready nodes as unknown and gives them twice the usual
// time to register, or more in a large cluster, unless a host that used to respond to its probes no longer does.

import type { Clock } from "../../../../proto/base/clock.ts";
import { aborted } from "../../../../proto/base/abort.ts";
import { errorText } from "../../../../proto/base/errors.ts";
import { Group } from "../../../../proto/base/task-group.ts";
import type { Logger } from "../../../../proto/base/log.ts";
import type { Random } from "../../../../proto/base/random.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import { isNodeRestarting } from "../../../../proto/model/maintenance/state.ts";
import { LEFT_MESSAGE } from "../../../../proto/model/monitoring/conditions.ts";
import { disconnectDeadline } from "../../../../proto/model/service/disconnect.ts";
import type { NormalizedNode, NormalizedTask } from "../../../../proto/model/objects.ts";
import { extraRegistrationMs } from "../../../../proto/model/registration.ts";
import { wantsToRun } from "../../../../proto/model/task/state.ts";
import type { Store } from "../../../persistence/store/store.ts";
import { isAwaitedWriter } from "../../volumes/writers.ts";
import { probeAbsentHosts } from "./absent-hosts.ts";
import type { BatchWriter, Write } from "../batch-writer.ts";
import { DownHosts } from "./down-hosts.ts";
import { Heartbeats } from "./heartbeats.ts";
import { type HostProbe, HostWatch, HOST_DEAD_MS } from "./host-watch.ts";
import { type LockProbe, LockedManagers } from "./locked-managers.ts";
import { NatHosts } from "./nat-hosts.ts";
import { ReconnectGrace } from "./reconnect-grace.ts";
import type { ResponsiveHosts } from "./responsive-hosts.ts";
import { hostSilent, nodeLeft, nodeLocked, nodeState, taskOrphaned, withLock } from "../node-writes.ts";

/** How long the tasks of a down node can still come back. */
const ORPHANED_AFTER_MS = 86_400_000;

export interface NodeLivenessOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly writer: BatchWriter;
  /** Whether the node currently has a session. */
  readonly isHere: (nodeId: string) => boolean;
  /** Called before the node is marked down. */
  readonly onUnresponsive: (nodeId: string) => void;
  /** Reports whether the host of a node in the unknown state appears to be gone. */
  readonly onVerdict: (nodeId: string, isGone: boolean) => void;
  /** If unset, only heartbeats are used. */
  readonly hosts?: HostsOptions | undefined;
}

export interface HostsOptions {
  readonly probe: HostProbe;
  readonly probeLock?: LockProbe | undefined;
  /** If unset, a host is declared dead only after its node has registered with this leader. */
  readonly responsive?: Pick<ResponsiveHosts, "has"> | undefined;
  /** The leader's own node, which is not probed. */
  readonly ownNodeId: string;
}

export class NodeLiveness {
  readonly #options: NodeLivenessOptions;
  readonly #heartbeats: Heartbeats;
  readonly #grace: ReconnectGrace;
  readonly #hosts: HostWatch | undefined;
  readonly #downHosts: DownHosts | undefined;
  readonly #locked: LockedManagers | undefined;
  readonly #natHosts: NatHosts | undefined;
  /** Functions that cancel the orphan timers of down nodes, by node id. */
  readonly #orphanTimers = new Map<string, () => void>();
  /** Nodes that were unknown at the start and have not sent a heartbeat since. */
  readonly #unknown = new Set<string>();
  /** Unknown nodes whose hosts failed their latest probe. */
  readonly #gone = new Set<string>();

  constructor(options: NodeLivenessOptions) {
    const { clock, random, store } = options;
    this.#options = options;
    this.#grace = new ReconnectGrace(clock, () => store.view().nodes.count());
    this.#heartbeats = new Heartbeats({
      clock,
      random,
      periodMs: () => heartbeatPeriod(store),
      onUnresponsive: (nodeId) => this.#missedHeartbeats(nodeId),
    });
    if (options.hosts === undefined) return;
    const { ownNodeId, probe, probeLock } = options.hosts;
    this.#locked =
      probeLock && new LockedManagers({ store, clock, probe: probeLock, onProbed: (id) => this.#recordLock(id) });
    const natHosts = new NatHosts(store, ownNodeId);
    this.#natHosts = natHosts;
    this.#hosts = new HostWatch({ clock, probe, onDead: (nodeId) => this.#hostDead(nodeId) });
    this.#downHosts = new DownHosts({
      clock,
      probe,
      addressOf: (nodeId) => {
        const status = store.view().nodes.get(nodeId)?.status;
        return status?.hostAnswers === true && natHosts.canProbe(nodeId) ? status.addr : undefined;
      },
      natOf: (nodeId) => natHosts.get(nodeId),
      onUnresponsive: (nodeId) => this.#write([hostSilent(nodeId)], "failed to record an unresponsive host"),
    });
  }

  /** Called when the node registers from this IP address. */
  arrived(nodeId: string, addr: string, { isResumed }: { readonly isResumed: boolean }): void {
    if (nodeId !== this.#options.hosts?.ownNodeId) this.#hosts?.follow(nodeId, addr);
    if (!isResumed) this.#grace.arrived(nodeId);
    this.beat(nodeId);
  }

  /** Called when one of the node's connections closes. */
  lost(nodeId: string): void {
    this.#hosts?.suspect(nodeId);
    this.#locked?.follow(nodeId);
  }

  /** Records a heartbeat and returns the next period in milliseconds. */
  beat(nodeId: string): number {
    this.#grace.reset(nodeId);
    this.#unknown.delete(nodeId);
    this.#orphanTimers.get(nodeId)?.();
    this.#orphanTimers.delete(nodeId);
    this.#locked?.forget(nodeId);
    const periodMs = this.#heartbeats.beat(nodeId);
    this.#hosts?.markSeen(nodeId, periodMs);
    this.#natHosts?.beat(nodeId);
    return periodMs;
  }

  /** Marks a departing node down and orphans its tasks. Resolves when that is stored. */
  async left(nodeId: string): Promise<void> {
    const { clock, isHere, logger, store, writer } = this.#options;
    this.#unknown.delete(nodeId);
    this.#heartbeats.forget(nodeId);
    this.#hosts?.forget(nodeId);
    logger.info("a node has left the cluster", { node: nodeId });
    const message = LEFT_MESSAGE;
    const tasks = store.view().tasks.byNode(nodeId);
    await writer.write([
      nodeLeft(nodeId, () => isHere(nodeId)),
      ...tasks.map((task) => taskOrphaned(task.id, { nowMs: clock.now(), message })),
    ]);
  }

  /** Orphans the tasks of a removed node, since they will get no more status reports. */
  removed(nodeId: string): void {
    this.#unknown.delete(nodeId);
    this.#heartbeats.forget(nodeId);
    this.#hosts?.forget(nodeId);
    this.#grace.reset(nodeId);
    this.#natHosts?.forget(nodeId);
    this.#orphanTimers.get(nodeId)?.();
    this.#orphanTimers.delete(nodeId);
    this.#orphanTasks(nodeId, `node ${nodeId} was removed from the cluster`);
  }

  /** Loads the nodes' states, then monitors them until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    try {
      this.#loadNodes();
      const group = new Group(signal);
      group.spawn((stop) => this.#hosts?.run(stop) ?? aborted(stop));
      this.#watchUnknown();
      group.spawn((stop) => this.#downHosts?.run(stop) ?? aborted(stop));
      group.spawn((stop) => this.#locked?.run(stop) ?? aborted(stop));
      group.spawn((stop) => this.#probeUnknown(stop));
      await group.join();
    } finally {
      this.#heartbeats.close();
      for (const cancel of this.#orphanTimers.values()) cancel();
      this.#orphanTimers.clear();
    }
  }

  #loadNodes(): void {
    const { store, isHere } = this.#options;
    const view = store.view();
    const writes: Write[] = [];
    // An agent can spend a whole registration timeout on the previous leader, if that one is frozen or has lost power.
    const extraPeriods = Math.ceil(extraRegistrationMs(view.nodes.count()) / heartbeatPeriod(store));
    for (const { id, status } of view.nodes.all()) {
      if (isHere(id)) continue;
      this.#locked?.follow(id);
      if (status.state === NodeStatus_State.DOWN) {
        this.#scheduleOrphaning(id);
        this.#downHosts?.follow(id);
        continue;
      }
      this.#unknown.add(id);
      this.#heartbeats.beat(id, DEFAULTS.heartbeatGrace * 2 + extraPeriods);
      const message = 'Node moved to "unknown" state because a new leader started';
      writes.push(nodeState(id, { state: NodeStatus_State.UNKNOWN, message, stale: () => isHere(id) }));
    }
    this.#write(writes, "failed to mark nodes as unknown");
    const homeless = new Set([...view.tasks.all()].map((task) => task.nodeId).filter((id) => id !== ""));
    for (const nodeId of homeless)
      if (view.nodes.get(nodeId) === undefined)
        this.#orphanTasks(nodeId, `node ${nodeId} was removed from the cluster`);
  }

  #watchUnknown(): void {
    const { hosts, store } = this.#options;
    const known = store
      .view()
      .nodes.all()
      .filter((node) => this.#unknown.has(node.id) && hosts?.responsive?.has(node) === true);
    // Only the first few are probed at once, and the previous leader is the likeliest to be dead.
    const isManager = ({ managerStatus }: NormalizedNode): number => Number(managerStatus !== undefined);
    for (const { id, status } of known.sort((a, b) => isManager(b) - isManager(a)))
      this.#hosts?.follow(id, status.addr, { answers: true });
  }

  async #probeUnknown(signal: AbortSignal): Promise<void> {
    const { clock, hosts, store } = this.#options;
    if (hosts === undefined) return;
    const isAbsent = (id: string): boolean => this.#unknown.has(id);
    const absent = store
      .view()
      .nodes.all()
      .filter(({ id, status }) => isAbsent(id) && id !== hosts.ownNodeId && status.addr !== "")
      .map(({ id, status, managerStatus }) => ({
        nodeId: id,
        addr: status.addr,
        isManager: managerStatus !== undefined,
        behindNat: this.#natHosts?.get(id),
      }));
    const isBusy = (): boolean => this.#grace.isActive(heartbeatPeriod(store));
    const onVerdict = (nodeId: string, isGone: boolean): void => {
      this.#gone[isGone ? "add" : "delete"](nodeId);
      this.#options.onVerdict(nodeId, isGone);
    };
    await probeAbsentHosts(absent, { clock, probe: hosts.probe, isAbsent, isBusy, onVerdict }, signal);
  }

  #missedHeartbeats(nodeId: string): void {
    const { store } = this.#options;
    const isGone = this.#unknown.has(nodeId) && this.#gone.has(nodeId);
    if ((isNodeRestarting(store.view(), nodeId) && !isGone) || this.#grace.extend(nodeId, heartbeatPeriod(store))) {
      this.#heartbeats.beat(nodeId, 1);
      return;
    }
    const message = this.#unknown.delete(nodeId)
      ? 'heartbeat failure for node in "unknown" state'
      : "heartbeat failure";
    // Missed heartbeats say nothing about the host, so it counts as responding until probes fail.
    const isProbed = this.#downHosts !== undefined && this.#options.store.view().nodes.get(nodeId)?.status.addr !== "";
    this.#down(nodeId, message, isProbed ? true : undefined);
  }

  #hostDead(nodeId: string): void {
    this.#unknown.delete(nodeId);
    this.#heartbeats.forget(nodeId);
    this.#down(nodeId, `the host has not responded for ${HOST_DEAD_MS / 1_000} s`);
  }

  #down(nodeId: string, message: string, hostAnswers?: true): void {
    const { logger, onUnresponsive, isHere } = this.#options;
    this.#hosts?.forget(nodeId);
    onUnresponsive(nodeId);
    logger.warn("node is down", { node: nodeId, reason: message });
    this.#scheduleOrphaning(nodeId);
    this.#locked?.follow(nodeId);
    const isLocked = this.#locked?.has(nodeId);
    const down = { state: NodeStatus_State.DOWN, message, hostAnswers, isLocked, stale: () => isHere(nodeId) };
    const written = this.#options.writer.write([nodeState(nodeId, down)]).then(() => this.#downHosts?.follow(nodeId));
    written.catch((error: unknown) => {
      logger.warn("failed to mark a node as down; retrying", { node: nodeId, error: errorText(error) });
      if (!isHere(nodeId)) this.#heartbeats.beat(nodeId);
    });
  }

  #recordLock(nodeId: string): void {
    const node = this.#options.store.view().nodes.get(nodeId);
    const isLocked = this.#locked?.has(nodeId) === true;
    if (node !== undefined && withLock(node, isLocked) !== node)
      this.#write([nodeLocked(nodeId, isLocked)], "failed to record whether a manager is locked");
  }

  #scheduleOrphaning(nodeId: string): void {
    const cancel = this.#options.clock.after(ORPHANED_AFTER_MS, () => {
      this.#orphanTimers.delete(nodeId);
      this.#orphanTasks(nodeId, `node ${nodeId} has been down for a day`, (task) => !this.#isAwaited(task));
    });
    this.#orphanTimers.get(nodeId)?.();
    this.#orphanTimers.set(nodeId, cancel);
  }

  /** Whether the task's service is still waiting for it, which can outlast the orphan timeout. */
  #isAwaited(task: NormalizedTask): boolean {
    const view = this.#options.store.view();
    if (isAwaitedWriter(view, task)) return true;
    const [node, service] = [view.nodes.get(task.nodeId), view.services.get(task.serviceId)];
    if (node === undefined || service === undefined || !wantsToRun(task.desiredState)) return false;
    return disconnectDeadline(service.spec, node) > this.#options.clock.now();
  }

  #orphanTasks(nodeId: string, message: string, isLost: (task: NormalizedTask) => boolean = () => true): void {
    const nowMs = this.#options.clock.now();
    const tasks = this.#options.store.view().tasks.byNode(nodeId).filter(isLost);
    this.#write(
      tasks.map((task) => taskOrphaned(task.id, { nowMs, message })),
      "failed to mark tasks as orphaned",
    );
  }

  /** Failures are only logged, because the next leader start repairs them. */
  #write(writes: readonly Write[], trouble: string): void {
    this.#options.writer
      .write(writes)
      .catch((error: unknown) => this.#options.logger.warn(trouble, { error: errorText(error) }));
  }
}

function heartbeatPeriod(store: Store): number {
  const [cluster] = store.view().clusters.all();
  return cluster?.spec.heartbeatPeriodMs ?? DEFAULTS.heartbeatPeriodMs;
}
