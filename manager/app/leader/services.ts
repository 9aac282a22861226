// Everything that runs only on the leader: the passes, the dispatcher, role changes and the leader-only services. A new
// instance is created for each term, so no state carries over.

import type { Clock } from "../../../proto/base/clock.ts";
import { type SwarmError, unavailable } from "../../../proto/base/errors.ts";
import { Group } from "../../../proto/base/task-group.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { NodeCaService } from "../../../proto/gen/ca.ts";
import type { RaftMembershipService } from "../../../proto/gen/raft.ts";
import type { RecordSink } from "../../../proto/model/redis/sink.ts";
import type { MetricFamily } from "../../../proto/model/monitoring/metrics.ts";
import type { ImageExporter } from "../../../proto/model/image/backup.ts";
import type { Repositories } from "../../../proto/model/volume/repository.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import { isRehearsal } from "../../../proto/model/recovery.ts";
import type { Alerts } from "../../features/alerts/alerts.ts";
import { getQuotaUse } from "../../control/deployer/quotas/use.ts";
import { checkHandlers } from "../../features/alerts/handlers.ts";
import { announceRouters } from "../../features/alerts/announce-routers.ts";
import { Advisor } from "../../features/autoscale/advisor.ts";
import { nodeCaHandlers } from "../../mechanisms/ca/handlers.ts";
import type { ExchangeNonce } from "../../mechanisms/ca/tunnel-probe.ts";
import { driveRotations, prepareRotation } from "../../mechanisms/ca/rotation.ts";
import { rotateTokens } from "../../mechanisms/ca/tokens.ts";
import { UserAuthority } from "../../mechanisms/ca/user-authority.ts";
import { CertificateIssuer } from "../../features/certificates/issuer.ts";
import { outside } from "../../features/certificates/outside.ts";
import type { ClusterControl } from "../../mechanisms/calls/cluster-control.ts";
import { type ControlDeps, createControl } from "../../control/create-control.ts";
import type { BeforeDemotion } from "../../lifecycle/nodes/members.ts";
import type { RollbackDeps } from "../../lifecycle/services/image.ts";
import { type DeployerImageHandlers, deployerImageHandlers } from "../../features/image-transfers/deployer-calls.ts";
import { hasMovingTasks } from "../../mechanisms/orchestrator/host-shutdown.ts";
import type { NodeReports } from "../../lifecycle/stacks/unreachable.ts";
import { checkAvailable } from "../../lifecycle/stacks/available.ts";
import { Dispatcher } from "../../mechanisms/dispatcher/dispatcher.ts";
import type { HostProbe } from "../../mechanisms/dispatcher/liveness/host-watch.ts";
import type { LockProbe } from "../../mechanisms/dispatcher/liveness/locked-managers.ts";
import { ImageSources } from "../../mechanisms/dispatcher/images/sources.ts";
import { StreamBroker } from "../../mechanisms/dispatcher/stream-broker.ts";
import { authoredStore, withAuthors } from "../../mechanisms/calls/authors.ts";
import { recordElection } from "../../features/events/election.ts";
import { shipEvents } from "../../features/events/ship.ts";
import type { GroupLog } from "../../persistence/replication/group-log.ts";
import type { History } from "../../features/history/types.ts";
import { RepositoryActivity } from "../../features/volume-backups/repository/activity.ts";
import { Autoscaler } from "../../features/autoscale/autoscaler.ts";
import { BackupWorker } from "../../features/state-backup/worker.ts";
import { replicateFiles, awaitFileCopies } from "../../features/image-transfers/project-files.ts";
import { type DailyCheckDeps, checkImagesDaily } from "../../features/image-checks/daily.ts";
import type { TransferDeps } from "../../features/image-transfers/transfer.ts";
import { ImageCopier } from "../../features/image-transfers/image-copier.ts";
import { ImageNamer } from "../../features/image-transfers/image-namer.ts";
import { finishMigrations } from "../../lifecycle/migrations/on-leader.ts";
import { ReconcileLoop } from "./reconcile-loop.ts";
import { linearizableControl, linearizableWrites } from "./linearizable.ts";
import { maintenanceHandlers } from "../../features/maintenance/handlers.ts";
import { MaintenanceLoop } from "../../features/maintenance/loop.ts";
import { rebootDriver } from "../../features/maintenance/reboot/driver.ts";
import { type RebootDeps, startReboot } from "../../features/maintenance/reboot/start.ts";
import { queryWorkloads } from "../../features/maintenance/reboot/workloads.ts";
import { routeProblems } from "../../features/maintenance/routes.ts";
import { upgradeDriver } from "../../features/maintenance/upgrade/driver.ts";
import { managerMembers } from "../../persistence/replication/member-info.ts";
import { type Probe, membershipHandlers } from "../../lifecycle/membership/handlers.ts";
import { StatsRequest } from "../../../proto/gen/figures.ts";
import { stats } from "../../features/stats/stats.ts";
import { handleWhatIf } from "../../features/whatif/handler.ts";
import { type WhatIfDeps, predictEach } from "../../features/whatif/predict.ts";
import type { CheckDeps } from "../../features/readiness/check.ts";
import { checkClusterDaily } from "../../features/readiness/daily.ts";
import { readinessHandlers } from "../../features/readiness/handlers.ts";
import { sendHeartbeats } from "../../features/readiness/heartbeat.ts";
import { simulateService, simulateDrain } from "../../features/simulation/dry-run.ts";
import { ManagerReplacer } from "../../lifecycle/membership/replacement/replacer.ts";
import { RoleManager } from "../../lifecycle/membership/role-manager.ts";
import type { StallSource } from "../../operations/stall-clock.ts";
import type { Store } from "../../persistence/store/store.ts";
import { authorizeControl } from "../../control/authorize-control.ts";
import type { AdmissionDeps } from "../../lifecycle/users/images/admit.ts";
import { type Audit, auditExpiries } from "../../lifecycle/stacks/expiry/audit.ts";
import { RunLeases } from "../../features/one-off/leases.ts";
import { OPERATIONS } from "./operations.ts";

export interface LeaderServicesOptions {
  readonly term: number;
  readonly store: Store;
  readonly log: GroupLog;
  readonly history: History;
  /** This node's connection to the cluster's Redis. */
  readonly redis?: RecordSink | undefined;
  readonly alerts?: Alerts | undefined;
  readonly acme?: ReturnType<typeof outside> | undefined;
  readonly verifyImage?: AdmissionDeps["verifyImage"];
  readonly exchangeNonce?: ExchangeNonce | undefined;
  readonly queryTag?: DailyCheckDeps["queryTag"];
  readonly repositories?: Repositories | undefined;
  readonly imageExporter?: ImageExporter | undefined;
  readonly audit?: Audit | undefined;
  readonly clock: Clock;
  readonly stallClock: StallSource;
  readonly random: Random;
  readonly logger: Logger;
  /** If true, a pass that throws stops the manager. */
  readonly strict: boolean;
  readonly probe: Probe;
  /** If unset, only heartbeats detect dead nodes. */
  readonly probeHost?: HostProbe;
  readonly probeLock?: LockProbe | undefined;
  /** host:port where other nodes reach this manager. Defaults to the address in the log. */
  readonly advertiseAddr?: string;
}

export class LeaderServices {
  readonly control: ClusterControl;
  readonly dispatcher: Dispatcher;
  readonly imageSources: ImageSources;
  readonly deployerImages: DeployerImageHandlers;
  readonly nodeCa: Handlers<NodeCaService>;
  readonly membership: Handlers<RaftMembershipService>;
  readonly #options: LeaderServicesOptions;
  readonly #leader: ReconcileLoop;
  readonly #transfers: TransferDeps;
  readonly #imageChecks: DailyCheckDeps;
  readonly #clusterChecks: CheckDeps;
  readonly #imageNamer: ImageNamer;
  readonly #imageCopier: ImageCopier;
  readonly #repositoryActivity = new RepositoryActivity();
  readonly #runLeases: RunLeases;
  readonly #maintenance: MaintenanceLoop;
  readonly #autoscaler: Autoscaler;
  readonly #over: AbortController = new AbortController();
  /** Nodes with a join in progress. */
  readonly #joining = new Set<string>();

  constructor(options: LeaderServicesOptions) {
    const { clock, log, logger, probe, probeHost, probeLock, random, stallClock, store } = options;
    const { advertiseAddr: ownAddr = log.self.addr } = options;
    const streams = new StreamBroker({ clock, random });
    this.#options = options;
    const whyImageIsLost: RollbackDeps["whyImageIsLost"] = (container) =>
      this.imageSources.locations.whyLost(container);
    const advisor = new Advisor();
    const reports: NodeReports = {
      programPorts: () => this.dispatcher.programPorts(),
      routers: () => this.dispatcher.routerReports.whileRunning(),
    };
    this.#leader = new ReconcileLoop({
      advisor,
      store,
      clock,
      stallClock,
      random,
      whyImageIsLost,
      routerReports: {
        subscribe: (listener) => this.dispatcher.routerReports.subscribe(listener),
        routerIds: () => this.dispatcher.routerReports.routerIds(),
      },
      ...reports,
      strict: options.strict,
      logger: logger.child("leader"),
    });
    const signing = authoredStore(store, log.self.nodeId);
    const nodeCa = nodeCaHandlers({
      ...options,
      leaderId: log.self.nodeId,
      store: signing,
      clock,
      random,
      logger: logger.child("ca"),
    });
    this.nodeCa = linearizableWrites(withAuthors(nodeCa), { log, store });
    this.imageSources = new ImageSources({
      store,
      onChange: (nodeId) => {
        this.#imageCopier.wake();
        this.#imageNamer.noteReport(nodeId);
        this.dispatcher.peerChanged(nodeId);
      },
    });
    this.dispatcher = new Dispatcher({
      peers: this.imageSources,
      store,
      clock,
      random,
      streams,
      ownAddr,
      hasMovingTasks,
      logger: logger.child("dispatcher"),
      ...(probeHost === undefined ? {} : { hosts: { probe: probeHost, probeLock, ownNodeId: log.self.nodeId } }),
    });
    this.#transfers = { store, streams, clock, sources: this.imageSources };
    this.deployerImages = deployerImageHandlers(this.#transfers);
    this.#imageCopier = new ImageCopier({ ...this.#transfers, random, logger: logger.child("images") });
    this.#imageNamer = new ImageNamer({ ...this.#transfers, random, logger: logger.child("images") });
    this.#autoscaler = new Autoscaler({
      store,
      streams,
      clock,
      advisor,
      routers: this.dispatcher.routerReports,
      wakePasses: () => this.#leader.wake(),
    });
    const whatIf: WhatIfDeps = {
      view: store.view(),
      clock,
      random,
      logger: logger.child("whatif"),
      members: () => managerMembers(log.members()),
      routerIds: () => this.dispatcher.routerReports.routerIds(),
      isRelay: (nodeId) => this.dispatcher.tunnelOf(nodeId).entry?.relay === true,
      images: this.imageSources.locations,
      stats: (signal) => stats(this.#transfers, StatsRequest.create({ withServices: true }), { signal }),
    };
    this.#clusterChecks = {
      ...this.#transfers,
      members: whatIf.members,
      hasSession: (nodeId) => this.dispatcher.hasSession(nodeId),
      examineNetwork: (signal) => this.control.networkDoctor({}, { caller: { kind: "local" }, signal }),
      predictEach: (signal) => predictEach(whatIf, signal),
    };
    this.#imageChecks = { ...options, managerTags: () => this.imageSources.locations.managerTags() };
    this.#runLeases = new RunLeases({ clock, stallClock, store });
    const beforeDemotion: BeforeDemotion = (nodeId, signal) => awaitFileCopies(this.#transfers, nodeId, signal);
    const reboots: RebootDeps = {
      store: signing,
      random,
      leaderId: log.self.nodeId,
      whatIf,
      workloadsOf: (node, signal) => queryWorkloads({ clock, streams }, node, signal),
    };
    const deps: ControlDeps & AdmissionDeps = {
      store: signing,
      clock,
      random,
      streams,
      operations: OPERATIONS,
      runLeases: this.#runLeases,
      startReboot: (request, { signal }) => startReboot(reboots, request, signal),
      maintenance: maintenanceHandlers(signing, random, log.self.nodeId),
      redis: options.redis,
      alerts: options.alerts,
      repositories: options.repositories,
      repositoryActivity: this.#repositoryActivity,
      whatIf: (request, { signal }) => handleWhatIf(whatIf, request, signal),
      playOut: (service, signal) =>
        simulateService({ view: store.view(), clock, random, logger: logger.child("rehearsal") }, service, signal),
      playOutDrain: (nodes, signal) =>
        simulateDrain({ view: store.view(), clock, random, logger: logger.child("rehearsal") }, nodes, signal),
      leaderId: log.self.nodeId,
      members: () => managerMembers(log.members()),
      programPorts: () => this.dispatcher.programPorts(),
      checkAvailable: (draft) => checkAvailable(draft, reports, clock.now()),
      pathReports: () => this.dispatcher.pathReports(),
      tunnelOf: (nodeId) => this.dispatcher.tunnelOf(nodeId),
      routers: this.dispatcher.routerReports,
      explainScaling: (view, service) => advisor.explain(view, service, clock.now()),
      imageGates: this.imageSources,
      imageRights: this.imageSources,
      replicateFiles: (request, signal) => replicateFiles(this.#transfers, request, signal),
      beforeDemotion,
      managerTags: () => this.imageSources.locations.managerTags(),
      getQuotaUse,
      checks: checkHandlers({ ...this.#imageChecks, hasSession: (nodeId) => this.dispatcher.hasSession(nodeId) }),
      readiness: readinessHandlers({ ...this.#clusterChecks, store: signing }),
      verifyImage: options.verifyImage,
      whyImageIsLost,
      userAuthority: new UserAuthority({ clock, random }),
      rotateTokens: (rootCa, roles) => rotateTokens(rootCa, roles, random),
      prepareRotation: (current, request) => prepareRotation({ clock, random }, current, request),
    };
    this.control = linearizableControl(withAuthors(authorizeControl(createControl(deps), deps)), { log, store });
    this.#maintenance = new MaintenanceLoop({
      store,
      clock,
      stallClock,
      log,
      logger: logger.child("maintenance"),
      sessionIdOf: (nodeId) => this.dispatcher.sessionIdOf(nodeId),
      problems: (nodeId) => [
        ...routeProblems(deps, nodeId),
        ...[...this.#leader.failedPasses].map((name) => ({
          key: `pass/${name}`,
          text: `the leader's pass "${name}" failed; see its log`,
        })),
      ],
      examineNetwork: (signal) => this.control.networkDoctor({}, { caller: { kind: "local" }, signal }),
      drivers: [upgradeDriver(store), rebootDriver(reboots)],
    });
    const members = { store: signing, log, clock, probe, joining: this.#joining, logger: logger.child("members") };
    this.membership = linearizableWrites(withAuthors(membershipHandlers({ ...members, beforeDemotion })), {
      log,
      store,
    });
  }

  get term(): number {
    return this.#options.term;
  }

  /** Aborts when this manager loses leadership or stops. */
  get signal(): AbortSignal {
    return this.#over.signal;
  }

  metrics(): readonly MetricFamily[] {
    return this.#leader.metrics();
  }

  /** Stops `run` and ends the streams that this leader serves. */
  end(reason: SwarmError): void {
    this.#over.abort(reason);
  }

  /** Resolves after `end`. Rejects if an assertion fails, or in strict mode if a pass fails. */
  async run(): Promise<void> {
    const { clock, log, logger, random, stallClock, store } = this.#options;
    const group = new Group(this.signal);
    const stopAuditing = auditExpiries(store, this.#options.audit);
    const joining = this.#joining;
    const roles = new RoleManager({ store, log, clock, random, joining, logger: logger.child("roles") });
    group.spawn((stop) => recordElection({ clock, store }, { nodeId: log.self.nodeId, term: this.term }, stop));
    group.spawn((stop) => finishMigrations(this.#options, this.#leader.failedPasses, stop));
    group.spawn((stop) => this.#leader.run(stop));
    group.spawn((stop) => this.dispatcher.run(stop));
    group.spawn((stop) => this.#autoscaler.run(stop));
    group.spawn((stop) => this.#runLeases.run(stop));
    group.spawn((stop) => this.#maintenance.run(stop));
    group.spawn((stop) => roles.run(stop));
    group.spawn((stop) =>
      new ManagerReplacer({ store, log, clock, stallClock, logger: logger.child("roles") }).run(stop),
    );
    group.spawn((stop) => driveRotations({ store, clock, random, logger: logger.child("ca") }, stop));
    group.spawn((stop) => this.#imageCopier.run(stop));
    group.spawn((stop) => this.#imageNamer.run(stop));
    group.spawn((stop) => this.#imageNamer.record(stop));
    const issuer = new CertificateIssuer({
      store,
      clock,
      random,
      routers: this.dispatcher.routerReports,
      logger: logger.child("certificates"),
      ...(this.#options.acme ?? outside(clock, undefined)),
    });
    group.spawn((stop) => issuer.run(stop));
    const { redis, history, imageExporter: exporter, repositories } = this.#options;
    if (repositories !== undefined && !isRehearsal(store.view())) {
      const backups = new BackupWorker({
        repositoryActivity: this.#repositoryActivity,
        store,
        clock,
        random,
        repositories,
        nodeId: log.self.nodeId,
        images: exporter && { ...this.#transfers, nodeId: log.self.nodeId, exporter },
      });
      group.spawn((stop) => backups.run(stop));
    }
    if (redis !== undefined) group.spawn((stop) => shipEvents({ redis, history, store, clock, random, logger }, stop));
    group.spawn((stop) => checkClusterDaily({ ...this.#clusterChecks, stallClock, logger }, stop));
    group.spawn((stop) => sendHeartbeats(this.#options, stop));
    group.spawn((stop) => checkImagesDaily(this.#imageChecks, stop));
    group.spawn((stop) => announceRouters({ ...this.#options, routers: this.dispatcher.routerReports }, stop));
    group.spawn(async (stop) => this.#options.alerts?.lead(stop));
    try {
      await group.join();
    } finally {
      stopAuditing();
      this.end(unavailable("the manager is stopping"));
    }
  }
}
