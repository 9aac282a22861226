// One manager: connects the replicated log, the store and the services. The leader handles calls, and other managers
// forward them to it. The daemon owns the sockets, registers the manager on its servers and runs it.

import { errorText, isSwarmError, preconditionError } from "../../proto/base/errors.ts";
import { Group } from "../../proto/base/task-group.ts";
import { type WarningText, asWarning } from "../../proto/base/warning.ts";
import type { HeldImage, NeededImage } from "../../proto/gen/blobs.ts";
import { HistorySegmentsService } from "../../proto/gen/history-segments.ts";
import type { MetricFamily } from "../../proto/model/monitoring/metrics.ts";
import type { NormalizedServiceSpec } from "../../proto/model/objects.ts";
import type { Caller } from "../../proto/rpc/caller.ts";
import type { RpcServer } from "../../proto/rpc/server.ts";
import { filesToAttach, loadFiles, missingFiles } from "../features/state-backup/project-files.ts";
import { ACCESS } from "./rpc/access.ts";
import { Alerts } from "../features/alerts/alerts.ts";
import { followUnlockKey } from "../features/autolock/follow.ts";
import { purgeOldRoots } from "../features/autolock/purge-old-root.ts";
import { announceAddress } from "./startup/announce-address.ts";
import type { GroupManager, GroupManagerOptions, JoinGroupRequest, ManagerState } from "./types.ts";
import { encodeWithAttachments } from "../features/state-backup/format.ts";
import { encryptBackup } from "../features/state-backup/encryption.ts";
import { type BootstrapRequest, type BootstrapResult, bootstrap } from "../lifecycle/membership/bootstrap.ts";
import { certifySelf } from "../mechanisms/ca/certify-self.ts";
import { outside } from "../features/certificates/outside.ts";
import type { ClusterControl } from "../mechanisms/calls/cluster-control.ts";
import { LiveEvents } from "../features/events/live.ts";
import { EventReader } from "../features/events/reader.ts";
import { draftStore } from "../lifecycle/membership/initial-state.ts";
import { segmentHandlers, segmentSources } from "../features/history/exchange.ts";
import type { HistoryStore } from "../features/history/history-store.ts";
import type { History } from "../features/history/types.ts";
import { runLeaderTerms } from "./leader/term-loop.ts";
import { type ImageLookupState, imageLookupState } from "../lifecycle/users/images/lookup-state.ts";
import { LeaderWatch } from "./leader/leader-watch.ts";
import { LeaderLocator } from "./leader/locator.ts";
import { managerMembers } from "../persistence/replication/member-info.ts";
import {
  openForcedStorage,
  createClusterStorage,
  createJoinStorage,
  storageOptions,
  openExistingStorage,
} from "./startup/member-storage.ts";
import { managerMetrics } from "./metrics/metrics.ts";
import { type OpenState, type RaftGroup, networkOf, openState } from "./startup/open-state.ts";
import { type ManagerServices, managerServices } from "./rpc/manager-services.ts";
import type { ManagerNetwork, RaftTransport } from "../mechanisms/peers/network.ts";
import { type HistoryQueries, createHistoryQueries } from "../control/history/handlers.ts";
import { ResponsiveHosts } from "../mechanisms/dispatcher/liveness/responsive-hosts.ts";
import { Peers } from "../mechanisms/peers/peers.ts";
import type { RaftStorage } from "../persistence/replication/storage/raft-storage.ts";
import type { ReplicatedLog } from "../persistence/replication/replicated-log.ts";
import { restoreGroup } from "../features/state-backup/restore.ts";
import { neededAmong } from "../persistence/store/image-needs.ts";
import type { Store } from "../persistence/store/store.ts";
import { auditChanges } from "../features/events/audit.ts";
import { DashboardRoute } from "../mechanisms/routing/dashboard-route.ts";
import { UserDirectory } from "../lifecycle/users/directory.ts";
import { pauseExpiriesAsLeader } from "../features/state-backup/pause-expiries.ts";
import type { RestoreGroupRequest } from "../features/state-backup/request.ts";

export class Manager implements GroupManager {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly control: ClusterControl;
  readonly alerts: Alerts | undefined;
  readonly history: History;
  readonly queries: HistoryQueries;
  readonly users: UserDirectory;
  readonly dashboardRoute: DashboardRoute;
  readonly #options: GroupManagerOptions;
  readonly #network: ManagerNetwork;
  readonly #store: Store;
  readonly #log: ReplicatedLog;
  readonly #storage: RaftStorage;
  readonly #lastIndexAtStart: number;
  readonly #historyStore: HistoryStore;
  readonly #live: LiveEvents;
  readonly #raft: RaftTransport;
  readonly #peers: Peers;
  readonly #leadership: LeaderLocator;
  readonly #services: ManagerServices;
  readonly #removed: AbortController = new AbortController();
  /** Its log may lack the cluster's last changes. */
  #wasForced = false;

  private constructor(options: GroupManagerOptions, deps: OpenState) {
    const { log, network, store } = deps;
    this.#options = options;
    this.#network = network;
    this.#store = store;
    this.#log = log;
    this.#storage = deps.storage;
    this.#lastIndexAtStart = deps.storage.lastIndex();
    this.#historyStore = deps.historyStore;
    this.history = deps.historyStore.history;
    this.#live = new LiveEvents(this.history, store, options.clock);
    this.#raft = deps.raft;
    this.nodeId = log.self.nodeId;
    this.clusterId = deps.storage.meta.clusterId;
    this.queries = createHistoryQueries({ nodeId: this.nodeId, history: this.history, log, clock: options.clock });
    const peers = new Peers((addr) => network.connect(addr));
    const leadership = new LeaderLocator({ log, store, clock: options.clock });
    this.#peers = peers;
    const { postWebhook: post } = options;
    this.alerts = post && new Alerts({ ...options, store, post, logger: options.logger.child("alerts") });
    this.#leadership = leadership;
    this.users = new UserDirectory({ ...options, store, catchUp: (signal) => this.#catchUp(signal) });
    this.dashboardRoute = new DashboardRoute(store);
    this.#services = managerServices({ store, log, leadership, peers });
    this.control = this.#services.control;
    if (options.auditChange !== undefined) auditChanges(store, this.#lastIndexAtStart, options.auditChange);
    log.subscribe(() => this.#noticeRemoval());
    this.#noticeRemoval();
  }

  /**
   * Opens the log in the state directory and loads its state, without starting anything. Returns undefined if the log
   * is missing or empty, in which case the node must join. Throws FailedPrecondition if the log is corrupt, and
   * Unavailable if the disk is not writable.
   */
  static async open(options: GroupManagerOptions, signal: AbortSignal): Promise<Manager | undefined> {
    const storage = await openExistingStorage(options, signal);
    return storage === undefined ? undefined : Manager.#openOn(storage, { options, contacts: [] }, signal);
  }

  /**
   * `swarm init`: creates a single-manager cluster with its first node and that node's certificate. Throws
   * AlreadyExists if there is a log, and InvalidArgument for an invalid spec or signing request.
   */
  static async create(
    options: GroupManagerOptions,
    request: BootstrapRequest,
    signal: AbortSignal,
  ): Promise<{ readonly manager: Manager; readonly made: BootstrapResult }> {
    const { clock, random } = options;
    const draft = draftStore(clock, undefined);
    const made = await bootstrap({ store: draft, clock, random }, request);
    return { manager: await Manager.#createFrom(options, { draft, made }, signal), made };
  }

  /** Joins the Raft group with a new manager certificate. Throws Unavailable if no manager accepts within a minute. */
  static async join(options: GroupManagerOptions, request: JoinGroupRequest, signal: AbortSignal): Promise<Manager> {
    const { storage, contacts } = await createJoinStorage({ ...options, network: networkOf(options) }, request, signal);
    return Manager.#openOn(storage, { options, contacts }, signal);
  }

  /**
   * Makes the member in the state directory the only one, keeping its entire log. Throws FailedPrecondition if there is
   * no log.
   */
  static async forceNewCluster(options: GroupManagerOptions, signal: AbortSignal): Promise<Manager> {
    const storage = await openForcedStorage(options, signal);
    const manager = await Manager.#openOn(storage, { options, contacts: [] }, signal);
    manager.#wasForced = true;
    return manager;
  }

  /**
   * Throws InvalidArgument for an invalid or incomplete backup, and AlreadyExists if the state directory holds a log.
   */
  static async restore(
    options: GroupManagerOptions,
    request: RestoreGroupRequest,
    signal: AbortSignal,
  ): Promise<{ readonly manager: Manager; readonly made: BootstrapResult }> {
    const { advertiseAddr, clock, random } = options;
    const { draft, made } = await restoreGroup({ clock, random, advertiseAddr }, request, (archive) =>
      loadFiles(options, archive, signal),
    );
    return { manager: await Manager.#createFrom(options, { draft, made }, signal), made };
  }

  static async #createFrom(
    options: GroupManagerOptions,
    founded: { readonly draft: Store; readonly made: BootstrapResult },
    signal: AbortSignal,
  ): Promise<Manager> {
    const storage = await createClusterStorage(options, founded, signal);
    return Manager.#openOn(storage, { options, contacts: [] }, signal);
  }

  static #openOn(storage: RaftStorage, group: RaftGroup, signal: AbortSignal): Promise<Manager> {
    return openState(storage, { ...group, create: (state) => new Manager(group.options, state) }, signal);
  }

  get removed(): AbortSignal {
    return this.#removed.signal;
  }

  status(): ManagerState {
    const { leader, role } = this.#log.status();
    return {
      role,
      leader: leader === undefined ? undefined : { nodeId: leader.nodeId, addr: leader.addr },
      members: managerMembers(this.#log.members()),
    };
  }

  metrics(signal: AbortSignal): Promise<readonly MetricFamily[]> {
    const { leading } = this.#leadership;
    return managerMetrics({ log: this.#log, view: this.#store.view(), leading, clock: this.#options.clock }, signal);
  }

  neededImages(images: readonly HeldImage[]): readonly NeededImage[] | undefined {
    const isCurrent = this.#log.members().length === 1 && this.#log.appliedIndex >= this.#lastIndexAtStart;
    return isCurrent && !this.#log.isRemoved ? neededAmong(this.#store.view(), images) : undefined;
  }

  serviceSpec(id: string): NormalizedServiceSpec | undefined {
    return this.#store.view().services.get(id)?.spec;
  }

  lookupState(): ImageLookupState {
    return imageLookupState(this.#store);
  }

  events(): EventReader {
    const { changedAtMs, version: index } = this.#store;
    const { redis, clock } = this.#options;
    return new EventReader({
      history: this.history,
      live: this.#live,
      index,
      changedAtMs,
      redis,
      nowMs: clock.now(),
    });
  }

  subscribe(listener: () => void): () => void {
    return this.#log.subscribe(listener);
  }

  register(server: Pick<RpcServer, "add">): void {
    this.#services.register(server);
    server.add(HistorySegmentsService, segmentHandlers(this.#historyStore, this.#store), ACCESS.historySegments);
    this.#raft.register(server);
  }

  async run(signal: AbortSignal): Promise<void> {
    const { advertiseAddr, redis, clock, logger, random, strict = false } = this.#options;
    const deps = {
      store: this.#store,
      log: this.#log,
      history: this.history,
      leadership: this.#leadership,
      network: this.#network,
    };
    const self = { log: this.#log, membership: this.#services.membership, caller: this.#self };
    const group = new Group(signal);
    group.spawn((stop) => this.#log.run(stop));
    if (this.#wasForced) group.spawn((stop) => pauseExpiriesAsLeader({ ...deps, clock }, stop));
    group.spawn((stop) => this.#historyStore.run(() => segmentSources(this.#log, this.#peers), stop));
    const stallClock = new LeaderWatch({
      clock,
      log: this.#log,
      isServing: () => this.#leadership.leading !== undefined,
    });
    group.spawn((stop) => stallClock.run(stop));
    const { probeHost: probe } = this.#network;
    const responsiveHosts = probe && new ResponsiveHosts({ store: this.#store, clock, probe, ownNodeId: this.nodeId });
    group.spawn(async (stop) => responsiveHosts?.run(stop));
    group.spawn((stop) =>
      runLeaderTerms(
        {
          ...deps,
          stallClock,
          responsiveHosts,
          queryTag: this.#options.queryTag,
          verifyImage: this.#options.verifyImage,
          exchangeNonce: this.#options.exchangeNonce,
          alerts: this.alerts,
          acme: outside(clock, this.#options.acmeHttp),
          repositories: this.#options.repositories,
          imageExporter: this.#options.imageExporter,
          audit: this.#options.audit,
          advertiseAddr,
          redis,
          clock,
          logger,
          random,
          strict,
        },
        stop,
      ),
    );
    group.spawn((stop) => announceAddress(this.#options, self, stop));
    group.spawn(async (stop) => this.alerts?.watch(this.#log, storageOptions(this.#options), stop));
    await group.join();
  }

  purgeOldRoots(renewNodeKey: (signal: AbortSignal) => Promise<void>, signal: AbortSignal): Promise<void> {
    const parts = { store: this.#store, storage: this.#storage, requestSnapshot: () => this.#log.requestSnapshot() };
    return purgeOldRoots({ ...this.#options, ...storageOptions(this.#options), ...parts, renewNodeKey }, signal);
  }

  async followUnlockKey(renew: (signal: AbortSignal) => Promise<void>, signal: AbortSignal): Promise<void> {
    const { lock } = this.#options;
    if (lock === undefined) return;
    const parts = {
      lock,
      nodeId: this.nodeId,
      store: this.#store,
      storage: this.#storage,
      history: this.#historyStore,
    };
    await followUnlockKey(
      {
        ...this.#options,
        ...parts,
        renewNodeKey: renew,
        requestSnapshot: () => this.#log.requestSnapshot(),
        catchUp: (until) => this.hasMajority(until),
        confirm: (generation, until) =>
          this.#services.membership.confirmUnlockKey({ generation }, { caller: this.#self, signal: until }),
      },
      signal,
    );
  }

  async leave(signal: AbortSignal): Promise<void> {
    try {
      await this.#services.membership.leave({}, { caller: this.#self, signal });
    } catch (error) {
      // If the member was removed, the call succeeded and only its response was lost.
      if (!this.#log.isRemoved) throw error;
    }
  }

  async hasMajority(signal: AbortSignal): Promise<boolean> {
    try {
      await this.#catchUp(signal);
      return true;
    } catch (error) {
      if (!isSwarmError(error, "Unavailable")) throw error;
      return false;
    }
  }

  async handOver(signal: AbortSignal): Promise<void> {
    const { logger } = this.#options;
    const others = this.#log.members().filter((member) => !member.isSelf && !member.isLearner && member.reachable);
    if (this.#log.status().role !== "leader" || others.length === 0) return;
    const [result] = await Promise.allSettled([this.#log.transferLeadership(undefined, signal)]);
    if (result.status === "fulfilled") logger.info("transferred leadership before stopping");
    else logger.warn("failed to transfer leadership before stopping", { error: errorText(result.reason) });
  }

  async *backup(
    signal: AbortSignal,
    passphrase: string,
    warn?: (warning: WarningText) => void,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    await this.#catchUp(signal);
    const header = { clusterId: this.clusterId, index: this.#store.version, createdAtMs: this.#options.clock.now() };
    const { imageExporter: images, random } = this.#options;
    const files = filesToAttach(this.#store.view(), images, signal);
    const missing = this.missingFiles();
    if (missing !== "")
      warn?.(
        asWarning(
          "backup-lacks-files",
          `project files that this manager lacks are NOT in this backup (${missing}): back up on another manager, or again after "tsswarm up"`,
        ),
      );
    yield* encryptBackup(encodeWithAttachments(header, this.#store.save(), files), passphrase, random);
  }

  missingFiles(): string {
    return missingFiles(this.#store.view(), this.#options.imageExporter?.digests());
  }

  certifySelf(request: {
    readonly csrPem: string;
    readonly issuerDigest: string;
  }): Promise<{ readonly certPem: string; readonly caPem: string }> {
    const { clock, random } = this.#options;
    return certifySelf({ view: this.#store.view(), clock, random }, { ...request, nodeId: this.nodeId });
  }

  identityChanged(): void {
    this.#peers.close();
    this.#raft.reconnect();
  }

  async close(): Promise<void> {
    this.#peers.close();
    this.#raft.close();
    await this.#log.close();
    await this.#historyStore.close();
    this.#store.attach(undefined);
  }

  /** Resolves when the store holds every committed change. Throws Unavailable without a quorum. */
  async #catchUp(signal: AbortSignal): Promise<void> {
    await this.#leadership.leaderWait().find(signal);
    await this.#log.readBarrier(signal);
  }

  get #self(): Caller {
    const { clusterId, nodeId } = this;
    return { kind: "node", nodeId, role: "manager", clusterId, addr: this.#options.advertiseAddr };
  }

  #noticeRemoval(): void {
    if (this.#log.isRemoved && !this.removed.aborted)
      this.#removed.abort(preconditionError("this manager was removed from the Raft group"));
  }
}
