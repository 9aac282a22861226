// The node, either standalone or a member of one cluster. Implements init, join, leave and restore for the local
// socket.

import { existsSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import {
  type AgentComponents,
  type IssuedIdentity,
  NodeIdentity,
  createImageHandlers,
  createVolumeHandlers,
  JoinKey,
  killOrphans,
  joinCluster,
  withChanges,
} from "../../agent/index.ts";
import type {
  BootstrapResult,
  ClusterControl,
  GroupManager,
  GroupManagerOptions,
  GroupManagers,
} from "../../manager/index.ts";
import { assert } from "../../proto/base/assert.ts";
import { SwarmError, errorText, isSwarmError } from "../../proto/base/errors.ts";
import type {
  DiskUsageResponse,
  InfoResponse,
  RestoreHeader,
  RestoreResponse,
  SwarmInitRequest,
  SwarmInitResponse,
  SwarmJoinRequest,
  SwarmJoinResponse,
} from "../../proto/gen/local.ts";
import { NodeRole, NodeSpec_Availability } from "../../proto/gen/specs.ts";
import { newId } from "../../proto/model/ids.ts";
import { parseJoinToken } from "../../proto/model/join-token.ts";
import { tlsChannel } from "../../proto/rpc/channel.ts";
import { certificateDigest } from "../../proto/rpc/tls.ts";
import { managerAddr } from "./addresses.ts";
import { type NodeAddresses, removeClusterState, writeAddresses } from "./config.ts";
import { diskUsage } from "./disk-usage.ts";
import { notManager } from "./not-manager.ts";
import { healthOf } from "./health.ts";
import { shutDownNode } from "./host-shutdown.ts";
import { withImageEvents } from "./image-events.ts";
import { nodeInfo } from "./services/info.ts";
import { leaveWarning } from "./leave-warning.ts";
import type { DaemonContext } from "./components.ts";
import { ManagerServer, loadManagers, managerOptions } from "./manager-server.ts";
import { Membership } from "./membership.ts";
import { UNSET_ADDRESSES, currentAddresses, newAddresses } from "./own-addresses.ts";
import { joinRaftGroup, leaveRaftGroup } from "./raft-group.ts";
import type { RemoteApi } from "./remote/api.ts";

export interface SwarmNodeOptions extends DaemonContext {
  readonly components: AgentComponents;
  readonly api: RemoteApi | undefined;
  /** Called when a required component fails. The daemon exits so that it can be restarted. */
  readonly onFailure: (error: unknown) => void;
}

/** How long `swarm join` waits for the first session. The join itself has already succeeded. */
const FIRST_SESSION_MS = 10_000;
/** How long startup waits for task containers to be adopted, so that the first listings include them. */
const ADOPTION_MS = 3_000;
const POLL_MS = 20;
/** Timeout for stopping tasks when the node leaves. */
const LEAVE_MS = 60_000;

/** Reports whether a node that cannot reach any manager is joining its own cluster again. */
function isRejoin({ agent, identity }: Membership, token: string): boolean {
  if (agent.connection.kind === "connected") return false;
  return parseJoinToken(token).caDigest === certificateDigest(identity.tls.caPem);
}

export class SwarmNode {
  readonly imageHandlers: ReturnType<typeof createImageHandlers>;
  readonly volumeHandlers: ReturnType<typeof createVolumeHandlers>;
  readonly #options: SwarmNodeOptions;
  readonly #joinKey = new JoinKey();
  #membership: Membership | undefined;
  #busy = false;
  #shutdown: Promise<void> | undefined;
  /** Why this node could not resume the membership in its state directory. Empty if there is no problem. */
  #startError = "";

  constructor(options: SwarmNodeOptions) {
    this.#options = options;
    this.imageHandlers = withImageEvents(
      createImageHandlers(options.components, withChanges),
      options.components.engine.events,
    );
    this.volumeHandlers = createVolumeHandlers(options.components.volumes, () =>
      this.#membership === undefined && this.#startError === "" ? undefined : options.components.volumeReporter,
    );
  }

  /**
   * Resumes the membership in the state directory. If that fails, the daemon still serves requests, so it can report
   * the error and accept `swarm leave --force`.
   */
  async start(signal: AbortSignal): Promise<void> {
    await this.#stopOrphans(signal);
    try {
      await this.#resume(signal);
    } catch (error) {
      if (!isSwarmError(error, "FailedPrecondition")) throw error;
      this.#startError = error.message;
      this.#options.logger.error("this node cannot rejoin its cluster", { error: error.message });
    }
  }

  async #resume(signal: AbortSignal): Promise<void> {
    const { logger } = this.#options;
    const identity = await NodeIdentity.load(this.#identityOptions());
    if (identity === undefined) {
      logger.info("this node is not in a cluster; run `tsswarm swarm init` or `tsswarm swarm join`");
      return;
    }
    const addresses = await currentAddresses(this.#nodeDir, this.#options);
    const { nodeId, role } = identity.info;
    logger.info("this node is a member of a cluster", { node: nodeId, role });
    let part: ManagerServer | undefined;
    if (role === "manager") {
      const managers = await loadManagers();
      const options = { ...this.#options, addresses };
      const manager = await managers.open(
        managerOptions(options, () => identity),
        signal,
      );
      // A manager that crashed while joining has no log yet, and resumes the join.
      if (manager !== undefined) part = await ManagerServer.over({ ...options, identity }, manager);
    }
    await this.#open(identity, { addresses, part }, signal);
    await this.#until(() => this.#options.components.executor.hasAdopted, ADOPTION_MS, signal);
  }

  diskUsage(signal: AbortSignal): AsyncIterable<DiskUsageResponse> {
    return diskUsage(this.#options.components, signal);
  }

  /** Containers keep running. */
  async close(): Promise<void> {
    await this.#membership?.close();
    this.#membership = undefined;
  }

  /** Stops all containers because the host is shutting down. Later calls get the result of the first. */
  async shutDown(): Promise<void> {
    this.#shutdown ??= shutDownNode(this.#options, this.#membership);
    await this.#shutdown;
    // Only the agent stops tasks, and this node has none.
    if (this.#startError !== "")
      throw new SwarmError("FailedPrecondition", `this node's tasks were not stopped: ${this.#startError}`);
  }

  /** Throws FailedPrecondition on a node that is not a manager. */
  control(): ClusterControl {
    return this.manager().control;
  }

  get membership(): Membership | undefined {
    return this.#membership;
  }

  role(): "none" | "worker" | "manager" {
    if (this.#membership === undefined) return "none";
    return this.#membership.manager === undefined ? "worker" : "manager";
  }

  /** Throws FailedPrecondition on a node that is not a manager. */
  manager(): GroupManager {
    const manager = this.#membership?.manager;
    if (this.#startError !== "") throw new SwarmError("FailedPrecondition", this.#startError);
    if (manager === undefined) throw notManager(this.#membership !== undefined);
    return manager;
  }

  init(request: SwarmInitRequest, signal: AbortSignal): Promise<SwarmInitResponse> {
    return this.#exclusively(async () => {
      if (request.forceNewCluster) return this.#forceNewCluster(request, signal);
      this.#requireNoCluster();
      const { addresses, note } = await newAddresses(this.#options, request);
      const { spec, availability } = request;
      const nodeId = newId(this.#options.random);
      const made = await this.#bootstrap(addresses, signal, (managers, options, csrPem) =>
        managers.create(
          options,
          { nodeId, spec, availability, csrPem, advertiseAddr: addresses.advertiseAddr },
          signal,
        ),
      );
      const { clusterId, joinTokenWorker } = made;
      return { nodeId, clusterId, joinTokenWorker, addr: addresses.advertiseAddr, addressNote: note };
    });
  }

  /** Creates a single-manager cluster from a backup. */
  restore(
    request: { readonly header: RestoreHeader; readonly backup: AsyncIterable<Uint8Array> },
    signal: AbortSignal,
  ): Promise<RestoreResponse> {
    return this.#exclusively(async () => {
      this.#requireNoCluster();
      const { backup, header } = request;
      const { addresses } = await newAddresses(this.#options, { ...UNSET_ADDRESSES, ...header });
      const nodeId = newId(this.#options.random);
      const availability = NodeSpec_Availability.ACTIVE;
      const { clusterId } = await this.#bootstrap(addresses, signal, (managers, options, csrPem) =>
        managers.restore(
          options,
          {
            backup,
            passphrase: header.passphrase,
            apply: header.apply === true,
            hostname: hostname(),
            nodeId,
            availability,
            csrPem,
          },
          signal,
        ),
      );
      return { nodeId, clusterId, addr: addresses.advertiseAddr };
    });
  }

  join(request: SwarmJoinRequest, signal: AbortSignal): Promise<SwarmJoinResponse> {
    return this.#exclusively(async () => {
      const found = this.#membership;
      if (found !== undefined && isRejoin(found, request.token)) return this.#rejoin(found, request, signal);
      this.#requireNoCluster();
      const { token, availability } = request;
      const remotes = request.remoteAddrs.map((addr) => managerAddr(addr));
      const { addresses } = await newAddresses(this.#options, request, remotes);
      try {
        await writeAddresses(this.#nodeDir, addresses);
        const identity = await joinCluster(
          {
            ...this.#identityOptions(),
            remotes,
            token,
            availability,
            dial: tlsChannel,
            key: await this.#joinKey.for(token),
          },
          signal,
        );
        const { nodeId, role } = identity.info;
        const part =
          role === "manager"
            ? await joinRaftGroup({ ...this.#options, identity, addresses }, remotes, signal)
            : undefined;
        const membership = await this.#open(identity, { addresses, part }, signal);
        await this.#untilSession(membership, signal);
        this.#joinKey.clear();
        return { nodeId, role: role === "manager" ? NodeRole.MANAGER : NodeRole.WORKER };
      } catch (error) {
        await this.#rollBack();
        throw error;
      }
    });
  }

  /** Stops this node's tasks and deletes its cluster state. */
  leave(request: { readonly force: boolean }, signal: AbortSignal): Promise<void> {
    return this.#exclusively(async () => {
      const membership = this.#membership;
      const { components, options, logger } = this.#options;
      if (membership === undefined && !existsSync(join(options.stateDir, "node"))) {
        throw new SwarmError("FailedPrecondition", "This node is not part of a swarm");
      }
      const manager = membership?.manager;
      if (manager !== undefined) {
        if (!request.force) throw new SwarmError("FailedPrecondition", leaveWarning(manager.status()));
        await leaveRaftGroup(this.#options, manager, signal);
      }
      await membership?.agent.drainRoutes(signal);
      const until = AbortSignal.any([signal, AbortSignal.timeout(LEAVE_MS)]);
      await membership?.agent.leave(until).catch((error: unknown) => {
        if (!request.force) throw error;
        logger.error("failed to stop some tasks", { error: errorText(error) });
      });
      await this.close();
      await components.router.stop({ remove: true }, until);
      await components.clusterNetworks.stop({ remove: true }, until);
      await components.volumes.reconcile(new Set(), until);
      await components.redis.close();
      components.redis.use(undefined);
      await removeClusterState(options.stateDir);
      // A node that failed to start has no agent to stop its tasks.
      await this.#stopOrphans(signal);
      this.#startError = "";
      logger.info("this node has left its cluster");
    });
  }

  /** Resolves with a one-line status once the node's components have responded. */
  health(): Promise<string> {
    return healthOf(this.#options.components, this.#membership);
  }

  info(): Promise<InfoResponse> {
    const { clock, components, options } = this.#options;
    const { stateDir } = options;
    return nodeInfo({ components, clock, stateDir, membership: this.#membership, startError: this.#startError });
  }

  /**
   * Bootstraps a Raft group with this node as its only manager. `begin` creates the group and this node's certificate.
   */
  async #bootstrap(
    addresses: NodeAddresses,
    signal: AbortSignal,
    begin: (
      managers: GroupManagers,
      options: GroupManagerOptions,
      csrPem: string,
    ) => Promise<{ readonly manager: GroupManager; readonly made: BootstrapResult }>,
  ): Promise<BootstrapResult> {
    let identity: NodeIdentity | undefined;
    let bootstrapped: { readonly manager: GroupManager; readonly made: BootstrapResult } | undefined;
    const ownIdentity = (): NodeIdentity => {
      assert(identity !== undefined, "no peer is dialed before this node has its certificate");
      return identity;
    };
    const options = { ...this.#options, addresses };
    try {
      const managers = await loadManagers();
      const issuer = async (csrPem: string): Promise<IssuedIdentity> => {
        bootstrapped = await begin(managers, managerOptions(options, ownIdentity), csrPem);
        return { certPem: bootstrapped.made.certificatePem, caPem: bootstrapped.made.caCertificatePem };
      };
      await writeAddresses(this.#nodeDir, addresses);
      const first = { issuer, managers: [addresses.advertiseAddr] };
      identity = await NodeIdentity.create(this.#identityOptions(), first, signal);
    } catch (error) {
      await bootstrapped?.manager.close();
      await this.#rollBack();
      throw error;
    }
    try {
      assert(bootstrapped !== undefined, "the certificate is issued when the group is created");
      const part = await ManagerServer.over({ ...options, identity }, bootstrapped.manager);
      await this.#untilSession(await this.#open(identity, { addresses, part }, signal), signal);
      return bootstrapped.made;
    } catch (error) {
      await this.#rollBack();
      throw error;
    }
  }

  async #forceNewCluster(request: SwarmInitRequest, signal: AbortSignal): Promise<SwarmInitResponse> {
    const membership = this.#membership;
    if (membership?.manager === undefined) {
      throw new SwarmError(
        "FailedPrecondition",
        "this node is not a manager: --force-new-cluster recovers a cluster from a manager that has lost quorum",
      );
    }
    const { manager } = membership;
    const { leader, members } = manager.status();
    if (members.some((member) => !member.isSelf && !member.isLearner) && (await manager.hasMajority(signal))) {
      throw new SwarmError(
        "FailedPrecondition",
        `the other managers are reachable${leader === undefined ? "" : `, and ${leader.addr} is the leader`}: --force-new-cluster is for a manager that has lost quorum, and would create a second cluster; to remove managers, use \`tsswarm node demote\``,
      );
    }
    const { addresses } = await newAddresses(this.#options, {
      listenAddr: request.listenAddr === "" ? membership.addresses.listenAddr : request.listenAddr,
      advertiseAddr: request.advertiseAddr === "" ? membership.addresses.advertiseAddr : request.advertiseAddr,
      dataPathAddr: request.dataPathAddr === "" ? membership.addresses.dataPathAddr : request.dataPathAddr,
    });
    await writeAddresses(this.#nodeDir, addresses);
    await membership.forceNewCluster(addresses, signal);
    await this.#untilSession(membership, signal);
    const caller = { kind: "local" } as const;
    const cluster = await this.manager().control.getCluster({}, { caller, signal });
    const { clusterId, nodeId } = membership.identity.info;
    const joinTokenWorker = cluster.rootCa?.joinTokenWorker ?? "";
    return { nodeId, clusterId, joinTokenWorker, addr: addresses.advertiseAddr };
  }

  async #open(
    identity: NodeIdentity,
    parts: { readonly addresses: NodeAddresses; readonly part: ManagerServer | undefined },
    signal: AbortSignal,
  ): Promise<Membership> {
    const membership = await Membership.open({ ...this.#options, ...parts, identity }, signal);
    this.#membership = membership;
    return membership;
  }

  /** Reconnects with the existing identity after the managers' addresses have changed. */
  async #rejoin(
    membership: Membership,
    { remoteAddrs }: SwarmJoinRequest,
    signal: AbortSignal,
  ): Promise<SwarmJoinResponse> {
    const { agent, identity } = membership;
    await agent.learn(remoteAddrs.map((addr) => managerAddr(addr)));
    await this.#untilSession(membership, signal);
    const { nodeId, role } = identity.info;
    const { connection } = agent;
    if (connection.kind === "connected")
      return { nodeId, role: role === "manager" ? NodeRole.MANAGER : NodeRole.WORKER };
    throw new SwarmError(
      "Unavailable",
      `this node is already part of that swarm, but cannot reach a manager at ${remoteAddrs.join(", ")}: ${connection.error}`,
    );
  }

  /** Rolls back a failed init or join. */
  async #rollBack(): Promise<void> {
    const { logger, components } = this.#options;
    await this.close();
    await components.router.stop({ remove: true }, AbortSignal.timeout(LEAVE_MS)).catch((error: unknown) => {
      logger.error("failed to stop the router after a failed join", { error: errorText(error) });
    });
    await components.clusterNetworks.stop({ remove: true }, AbortSignal.timeout(LEAVE_MS)).catch((error: unknown) => {
      logger.error("failed to remove the cluster's networks after a failed join", { error: errorText(error) });
    });
    components.redis.use(undefined);
    await removeClusterState(this.#options.options.stateDir);
  }

  #untilSession({ agent }: Membership, signal: AbortSignal): Promise<void> {
    return this.#until(() => agent.connection.kind === "connected", FIRST_SESSION_MS, signal);
  }

  /** Returns without an error on timeout. */
  async #until(isDone: () => boolean, msMax: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const deadlineMs = clock.monotonicMs() + msMax;
    while (!isDone() && clock.monotonicMs() < deadlineMs) await clock.sleep(POLL_MS, signal);
  }

  get #nodeDir(): string {
    return join(this.#options.options.stateDir, "node");
  }

  #identityOptions(): Parameters<typeof NodeIdentity.load>[0] {
    const { clock, random, logger } = this.#options;
    return { dir: this.#nodeDir, clock, random, logger: logger.child("identity") };
  }

  #stopOrphans(signal: AbortSignal): Promise<void> {
    const { clock, logger, options } = this.#options;
    const { cgroupParent, stateDir } = options;
    const dirs = ["containers", "engine"].map((name) => join(stateDir, name));
    return killOrphans({ dirs, cgroupParent, clock, logger }, signal);
  }

  #requireNoCluster(): void {
    if (this.#shutdown !== undefined)
      throw new SwarmError("FailedPrecondition", "this node is shutting down; restart tsswarmd first");
    if (this.#startError !== "") throw new SwarmError("FailedPrecondition", this.#startError);
    if (this.#membership !== undefined) {
      throw new SwarmError(
        "FailedPrecondition",
        'This node is already part of a swarm. Use "tsswarm swarm leave" to leave this swarm and join another one.',
      );
    }
    if (existsSync(join(this.#options.options.stateDir, "manager"))) {
      throw new SwarmError(
        "FailedPrecondition",
        `${join(this.#options.options.stateDir, "manager")} holds the state of a cluster, but this node's identity is missing: restore the node directory, or discard the state with 'tsswarm swarm leave --force'`,
      );
    }
  }

  /** Allows only one init, join or leave at a time. */
  async #exclusively<T>(body: () => Promise<T>): Promise<T> {
    if (this.#busy)
      throw new SwarmError(
        "FailedPrecondition",
        "another init, join or leave is in progress on this node; wait for it to finish",
      );
    this.#busy = true;
    try {
      return await body();
    } finally {
      this.#busy = false;
    }
  }
}
