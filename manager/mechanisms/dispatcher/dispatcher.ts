// The dispatcher, as in SwarmKit: registers nodes, tracks their heartbeats, sends them their tasks and records task
// statuses. It makes no decisions about tasks.

import { preconditionError, unavailable } from "../../../proto/base/errors.ts";
import { Group } from "../../../proto/base/task-group.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import type {
  AssignmentChange,
  AssignmentsMessage,
  DispatcherService,
  PathReport,
  SessionMessage,
  SessionRequest,
  UpdateTaskStatusRequest,
} from "../../../proto/gen/dispatcher.ts";
import type { RoutersService } from "../../../proto/gen/routes.ts";
import type { NodeTunnel } from "../../../proto/gen/tunnel-control.ts";
import { nodeTrust } from "../../../proto/model/ca-rotation.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import type { CallContext, Caller } from "../../../proto/rpc/caller.ts";
import { yieldBetweenPages } from "../../../proto/rpc/pages.ts";
import type { NormalizedNode, NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { checkReport } from "../routing/check-report.ts";
import { FallbackRouters } from "../routing/fallback-routers.ts";
import type { StoreCommit } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { armLease, disarmLease } from "../volumes/failover/leases.ts";
import { lostHomes } from "../volumes/remedies/lost-homes.ts";
import { AssignmentSet } from "./assignment-set.ts";
import { detachContainer } from "./network/attachments.ts";
import { BatchWindow } from "./batch-window.ts";
import { BatchWriter } from "./batch-writer.ts";
import { StateRestoreReports } from "./restore/reports.ts";
import { CredentialSet } from "./credential-set.ts";
import { checkHostReport } from "./check-host.ts";
import { nodeHost, nodeReady, firstPull, taskStatus } from "./node-writes.ts";
import { NetworkFeed } from "./network/feed.ts";
import { type NetworkHandlers, networkHandlers } from "./network/handlers.ts";
import { PathReports } from "./network/path-reports.ts";
import { Routers } from "./network/routers.ts";
import { hostOf } from "../../../proto/model/network/node-address.ts";
import { keepEncryption } from "./restore/encryption.ts";
import { noteEndOfWait } from "./restore/route-writes.ts";
import { keyOwner, keysOf } from "./network/tunnel-keys.ts";
import { type HostsOptions, NodeLiveness } from "./liveness/node-liveness.ts";
import { RegistrationQueue } from "./registration-queue.ts";
import { checkDescription } from "./check-description.ts";
import { checkUpdates } from "./status-reports.ts";
import { SessionRegistry, type SessionRegistryOptions, nodeOf, removed } from "./session-registry.ts";
import type { StreamBroker } from "./stream-broker.ts";
import { taskFiles } from "./task-files.ts";
import { type PeerEndpoints, VolumeJobSet, nodesAffectedBy } from "./volume-jobs/job-set.ts";
import { failOrphanedJobs, jobReports } from "./volume-jobs/job-writes.ts";
import { neededVolumes, reportVolumes } from "./volume-reports.ts";
import { MemoryPressure } from "./memory-pressure.ts";
import { reportHostPaths } from "./host-path-reports.ts";
import { reportTrash } from "./trash-reports.ts";

const WINDOW_MS = 100;
/** Number of batches that go immediately after an idle period. */
const STATUS_BURST = 10;
const ASSIGNMENTS_BURST = 4;

export interface DispatcherOptions extends SessionRegistryOptions {
  readonly streams: StreamBroker;
  /** This manager's host:port. It stands in for the loopback address that the local agent connects from. */
  readonly ownAddr?: string;
  /** If unset, hosts are not probed. */
  readonly hosts?: HostsOptions;
  /** Whether a node that is shutting down should wait before it stops its tasks. If unset, it never waits. */
  readonly hasMovingTasks?: (view: ReadTx, node: NormalizedNode) => boolean;
  /** The same, for the time after they have stopped. */
  readonly awaitsHandover?: (view: ReadTx, node: NormalizedNode) => boolean;
  /** If unset, volume jobs are sent without their peer's address. */
  readonly peers?: PeerEndpoints;
}

export class Dispatcher {
  readonly handlers: Handlers<DispatcherService>;
  readonly networkHandlers: NetworkHandlers;
  readonly routerHandlers: Handlers<RoutersService>;
  readonly routerReports: Routers = new Routers(() => this.#networks?.routers);
  readonly #options: DispatcherOptions;
  readonly #writer: BatchWriter;
  readonly #life: NodeLiveness;
  readonly #restoreReports: StateRestoreReports;
  readonly #arrivals: RegistrationQueue;
  readonly #paths: PathReports;
  readonly #sessions: SessionRegistry;
  /** Raised when a volume job may name a node that has been removed. */
  readonly #jobsOrphaned = new Notifier();
  /** host:port of every manager with a known address. */
  #managers: readonly string[] = [];
  /** Set while the dispatcher runs. */
  #networks: NetworkFeed | undefined;

  constructor(options: DispatcherOptions) {
    const { clock, store } = options;
    this.#options = options;
    this.#writer = new BatchWriter({
      store,
      window: new BatchWindow({ clock, windowMs: WINDOW_MS, burst: STATUS_BURST }),
    });
    this.#restoreReports = new StateRestoreReports({ store, clock, writer: this.#writer });
    this.#sessions = new SessionRegistry(options);
    this.#arrivals = new RegistrationQueue(clock);
    this.#paths = new PathReports(clock);
    this.#life = new NodeLiveness({
      ...options,
      writer: this.#writer,
      isHere: (nodeId) => this.hasSession(nodeId),
      onVerdict: (nodeId, isGone) => this.#networks?.noteHost(nodeId, isGone),
      onUnresponsive: (nodeId) =>
        this.#sessions.end(nodeId, unavailable(`heartbeat of node ${nodeId} timed out; register again`)),
    });
    const memory = new MemoryPressure(clock);
    const fallback = new FallbackRouters({
      clock,
      view: () => store.view(),
      liveRouters: () => this.#networks?.routers.live() ?? [],
      isIsolated: (nodeId) => this.#paths.isIsolated(this.#sessions.get(nodeId)),
    });
    this.handlers = {
      session: (request, context) => this.#session(request, context),
      heartbeat: ({ memoryUsedPercent, paths, sessionId }, { caller }) =>
        Promise.try(() => {
          const session = this.#sessions.current(caller, sessionId);
          this.#paths.take(session, paths);
          // A heartbeat must not wait for a commit, and the next one repeats a write that failed.
          void this.#writer
            .write(memory.take(session, this.#sessions.node(session.nodeId), memoryUsedPercent))
            .catch(() => undefined);
          const periodMs = this.#life.beat(session.nodeId);
          return {
            periodMs,
            // Nodes of 0.4.0 write no JSON logs until they get this.
            allowsJsonLogs: true,
            isFallbackRouter: fallback.has(session.nodeId),
          };
        }),
      updateTaskStatus: (request, context) => this.#updateTaskStatus(request, context),
      assignments: ({ sessionId }, context) => this.#assignments(sessionId, context),
      stream: (frames, { caller, signal }) => options.streams.accept(nodeOf(caller).nodeId, frames, signal),
      taskFiles: ({ taskId }, { caller, signal }) => {
        const nodeId = this.#sessions.node(nodeOf(caller).nodeId).id;
        return yieldBetweenPages(taskFiles(store.view(), { nodeId, taskId }), { clock, signal });
      },
      reportVolumes: (request, { caller }) =>
        reportVolumes(store, request, () => this.#sessions.current(caller, request.sessionId).nodeId),
      reportTrash: (request, { caller }) =>
        reportTrash(store, request, () => this.#sessions.current(caller, request.sessionId).nodeId),
      reportHostPaths: (request, { caller }) =>
        reportHostPaths(store, request, () => this.#sessions.current(caller, request.sessionId).nodeId),
      neededVolumes: ({ names }, { caller }) =>
        Promise.try(() => neededVolumes(store.view(), this.#sessions.node(nodeOf(caller).nodeId), names)),
      armVolumeLease: async (request, { caller }) => {
        await store.update((tx) => armLease(tx, this.#sessions.current(caller, request.sessionId).nodeId, request));
        return {};
      },
      disarmVolumeLease: (request, { caller }) =>
        store.update((tx) => disarmLease(tx, this.#sessions.current(caller, request.sessionId).nodeId, request)),
      reportVolumeJobs: async ({ reports, sessionId }, { caller }) => {
        await this.#writer.write(jobReports(this.#sessions.current(caller, sessionId).nodeId, reports));
        const { volumeJobs } = store.view();
        return reports.some(({ jobId }) => volumeJobs.get(jobId) === undefined) ? { hasRemovedJob: true } : {};
      },
      reportHost: async ({ report, sessionId }, { caller }) => {
        const { nodeId } = this.#sessions.current(caller, sessionId);
        await this.#writer.write([nodeHost(nodeId, checkHostReport(report))]);
        return {};
      },
      leave: async (_request, { caller }) => {
        const { id } = this.#sessions.node(nodeOf(caller).nodeId);
        this.#sessions.end(id, preconditionError(`node ${id} has left the cluster`));
        await this.#life.left(id);
        await this.#restoreReports.left(id);
        for (const each of options.store.view().attachments.byNode(id)) await detachContainer(options.store, each);
        const view = options.store.view();
        return { warnings: lostHomes(view, view.volumes.byNode(id)) };
      },
    };
    this.networkHandlers = networkHandlers({
      store,
      sessions: this.#sessions,
      restoreReports: this.#restoreReports,
      feed: () => this.#feed(),
    });
    this.routerHandlers = {
      report: ({ report, sessionId }, { caller }) => {
        const { nodeId } = this.#sessions.current(caller, sessionId);
        this.routerReports.take(nodeId, checkReport(report, store.view()));
        return Promise.resolve({});
      },
    };
  }

  /** Runs until the signal aborts. Nodes that were ready become unknown until they register again. */
  async run(signal: AbortSignal): Promise<void> {
    const group = new Group(signal);
    const feed = new NetworkFeed({ ...this.#options, signal: group.signal });
    this.#networks = feed;
    const unsubscribe = this.#options.store.subscribe((commit) => {
      this.#observe(commit);
      feed.observe(commit);
      this.#restoreReports.observe();
    });
    this.#findManagers();
    try {
      group.spawn((stop) => this.#writer.run(stop));
      group.spawn((stop) => this.#life.run(stop));
      group.spawn((stop) => failOrphanedJobs({ ...this.#options, writer: this.#writer }, this.#jobsOrphaned, stop));
      await group.join();
    } finally {
      unsubscribe();
      this.#networks = undefined;
      this.#sessions.close();
    }
  }

  async *#session(
    request: SessionRequest,
    { caller, signal }: CallContext,
  ): AsyncGenerator<SessionMessage, void, undefined> {
    const { nodeId } = nodeOf(caller);
    const description = checkDescription(request.description);
    const { logger, store, streams } = this.#options;
    const isResumed = this.#sessions.get(nodeId)?.id === request.sessionId;
    if (!isResumed) await this.#arrivals.turn(nodeId, signal);
    const session = this.#sessions.register(nodeId, request.sessionId);
    const owner = keyOwner(store.view(), nodeId, keysOf(description.tunnel))?.id;
    if (owner !== undefined) logger.warn("ignoring a WireGuard key that another node has", { node: nodeId, owner });
    session.runsVolumeJobs = description.volumeSupport !== undefined;
    const wantsTasks = this.#restoreReports.begin(session);
    const stream = session.open("session", signal);
    const unlisten = streams.listen(nodeId, () => session.changed.raise());
    // Whether its tasks are still moving depends on tasks on other nodes.
    const unsubscribe = description.shuttingDown ? store.subscribe(() => session.changed.raise()) : undefined;
    try {
      const addr = this.#addressOf(caller);
      this.#life.arrived(nodeId, addr, { isResumed });
      const ready = nodeReady(nodeId, { description, addr });
      let level = this.#storedLevel();
      // After a restore, the encryption that the node uses is stored before the node becomes ready, so that it never
      // gets a network table with less encryption than it has.
      if (store.view().nodes.get(nodeId)?.mayRejoin === true && request.encryption !== undefined)
        await keepEncryption({ view: () => store.view(), write: (all) => this.#writer.write(all) }, request.encryption);
      await this.#writer.write(wantsTasks ? [noteEndOfWait, ready] : [ready]);
      let reported:
        | Pick<SessionMessage, "node" | "managers" | "hasMovingTasks" | "awaitsHandover" | "trust">
        | undefined;
      let announced = new Set<string>();
      for (;;) {
        stream.signal.throwIfAborted();
        // At a new format level, the store may accept description fields that it had to omit before.
        if (level !== this.#storedLevel()) {
          level = this.#storedLevel();
          await this.#writer.write([(tx) => (stream.signal.aborted ? 0 : ready(tx))]);
        }
        const node = this.#sessions.node(nodeId);
        const open = streams.announced(nodeId);
        const fresh = open.filter((each) => !announced.has(each.streamId));
        announced = new Set(open.map((each) => each.streamId));
        const isMoving = this.#options.hasMovingTasks?.(store.view(), node) === true ? true : undefined;
        const awaitsHandover = this.#options.awaitsHandover?.(store.view(), node) === true ? true : undefined;
        const [cluster] = store.view().clusters.all();
        const trust = cluster && nodeTrust(cluster.rootCa);
        const isReported =
          reported?.node === node &&
          reported.managers === this.#managers &&
          reported.hasMovingTasks === isMoving &&
          reported.awaitsHandover === awaitsHandover &&
          equalValues(reported.trust, trust);
        if (fresh.length > 0 || !isReported) {
          reported = { node, managers: this.#managers, hasMovingTasks: isMoving, awaitsHandover, trust };
          yield {
            ...reported,
            // The host report is left out. The message is then small enough for `network doctor` to reach a node whose
            // link drops large packets.
            node: { ...node, host: undefined, drainStart: undefined, roleChangeStart: undefined },
            sessionId: session.id,
            streams: fresh,
            leaderAddr: "",
            wantsTasks,
            acceptsAcknowledgeStream: true,
          };
        }
        await session.changed.wait(stream.signal);
      }
    } finally {
      unsubscribe?.();
      unlisten();
      stream.release();
      this.#life.lost(nodeId);
    }
  }

  async *#assignments(
    sessionId: string,
    { caller, signal }: CallContext,
  ): AsyncGenerator<AssignmentsMessage, void, undefined> {
    const session = this.#sessions.current(caller, sessionId);
    const { clock, store } = this.#options;
    const stream = session.open("assignments", signal);
    const set = new AssignmentSet(session.nodeId);
    const logins = new CredentialSet(session.nodeId);
    const jobs = new VolumeJobSet(session, this.#options.peers);
    const others = (): readonly AssignmentChange[] => [...logins.changes(store.view()), ...jobs.changes(store.view())];
    const window = new BatchWindow({ clock, windowMs: WINDOW_MS, burst: ASSIGNMENTS_BURST });
    const find = (id: string): NormalizedTask | undefined => store.view().tasks.get(id);
    try {
      await this.#restoreReports.untilReported(session.nodeId, stream.signal);
      session.dirty.clear();
      yield set.complete(store.view().tasks.byNode(session.nodeId), others());
      for (;;) {
        set.drop(session.dirty, find);
        if (session.dirty.size === 0 && logins.isCurrent(store.view()) && jobs.isCurrent(store.view())) {
          await session.work.wait(stream.signal);
          continue;
        }
        await window.turn(stream.signal);
        const message = set.difference(session.dirty, find, others());
        if (message !== null) yield message;
        stream.signal.throwIfAborted();
      }
    } finally {
      stream.release();
    }
  }

  /** A task is recorded as running only after the other nodes know how to reach it. */
  async #updateTaskStatus(
    request: UpdateTaskStatusRequest,
    { caller, signal }: CallContext,
  ): Promise<Record<string, never>> {
    const session = this.#sessions.current(caller, request.sessionId);
    const { nodeId } = session;
    if (await this.#restoreReports.take(session, request)) return {};
    const find = (id: string): NormalizedTask | undefined => this.#options.store.view().tasks.get(id);
    const updates = checkUpdates(request.updates, { nodeId, find });
    const begun = updates.filter(({ status }) => status.state === TaskState.RUNNING).map(({ taskId }) => taskId);
    await this.#networks?.announce(begun, signal);
    const pulls = updates.filter(({ status }) => status.container?.pulledDigest !== undefined).map(firstPull);
    await this.#writer.write([...updates.map((update) => taskStatus(nodeId, update)), ...pulls]);
    return {};
  }

  #storedLevel(): number | undefined {
    return this.#options.store.view().clusters.all()[0]?.needsLevel;
  }

  #feed(): NetworkFeed {
    if (this.#networks === undefined) throw unavailable("the manager is starting or stopping");
    return this.#networks;
  }

  /** Wakes the sessions that a commit affects. */
  #observe({ events }: StoreCommit): void {
    for (const event of events) {
      const { action, kind, object } = event;
      this.#checkVolumeJobs(nodesAffectedBy(event, this.#options.store.view()));
      if (kind === "node" ? action === "remove" : kind === "volumeJob" && action === "create")
        this.#jobsOrphaned.raise();
      if (kind === "task") {
        const session = this.#sessions.get(object.nodeId);
        session?.dirty.add(object.id);
        session?.work.raise();
      } else if (kind === "node") {
        const { id, managerStatus } = object;
        if (action === "remove") {
          this.#sessions.end(id, removed(id));
          this.#life.removed(id);
        } else this.#sessions.get(id)?.changed.raise();
        // The role decides which Redis URL the node gets.
        if (event.old?.role !== object.role) this.#sessions.get(id)?.work.raise();
        if (managerStatus !== undefined) this.#findManagers();
      } else if (kind === "cluster") {
        for (const session of this.#sessions.values()) session.changed.raise();
      } else if (kind === "registryCredential" || kind === "redisSetting") {
        for (const session of this.#sessions.values()) session.work.raise();
      }
    }
  }

  /** Call this when the port at which a node serves its peers may have changed. */
  peerChanged(nodeId: string): void {
    this.#checkVolumeJobs(
      this.#options.store
        .view()
        .volumeJobs.byPeer(nodeId)
        .map((job) => job.nodeId),
    );
  }

  #checkVolumeJobs(nodeIds: readonly string[]): void {
    for (const nodeId of nodeIds) this.#sessions.get(nodeId)?.checkVolumeJobs();
  }

  /** Returns the published ports that other processes occupy, by node id. Only the leader has this. */
  programPorts(): ReadonlyMap<string, readonly string[]> {
    return this.#networks?.programPorts() ?? new Map<string, readonly string[]>();
  }

  /** Returns the nodes' data path reports, by node id. Only the leader has this. */
  pathReports(): ReadonlyMap<string, PathReport> {
    return this.#paths.of(this.#sessions.values());
  }

  tunnelOf(nodeId: string): Pick<NodeTunnel, "entry" | "applied" | "error"> {
    return this.#feed().tunnelOf(nodeId);
  }

  hasSession(nodeId: string): boolean {
    return this.#sessions.get(nodeId) !== undefined;
  }

  /** It changes when the node's daemon restarts. */
  sessionIdOf(nodeId: string): string | undefined {
    return this.#sessions.get(nodeId)?.id;
  }

  /** Returns the address at which other nodes reach the caller. */
  #addressOf(caller: Caller): string {
    const host = hostOf(nodeOf(caller).addr);
    const { ownAddr } = this.#options;
    return ownAddr !== undefined && /^(127\.|::1$)/.test(host) ? hostOf(ownAddr) : host;
  }

  #findManagers(): void {
    const found = [...this.#options.store.view().nodes.all()]
      .map((node) => node.managerStatus?.addr ?? "")
      .filter((addr) => addr !== "")
      .sort();
    if (found.join() === this.#managers.join()) return;
    this.#managers = found;
    for (const session of this.#sessions.values()) session.changed.raise();
  }
}
