// The node, either standalone or a member of one cluster. Implements init, join, leave, unlock and restore for the
// local socket.

import { existsSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { hostname } from "node:os";
import { join } from "node:path";
import {
  type Agent,
  type IdentityOptions,
  NodeIdentity,
  createImageHandlers,
  createVolumeHandlers,
  JoinKey,
  killOrphans,
  withChanges,
} from "../../agent/index.ts";
import type { BootstrapResult, ClusterControl, GroupManager, RestoreGroupRequest } from "../../manager/index.ts";
import { abortable } from "../../proto/base/abort.ts";
import { SwarmError, errorText, isSwarmError, preconditionError, unavailable } from "../../proto/base/errors.ts";
import { because } from "../../proto/base/reason.ts";
import type { WarningText } from "../../proto/base/warning.ts";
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
import { managerAddr } from "./addresses/addresses.ts";
import { NodeLock, lockedError } from "./autolock/node-lock.ts";
import { type LockedNode, startIfLocked } from "./autolock/start-locked.ts";
import type { NodeAddresses } from "./addresses/config.ts";
import { diskUsage } from "./host/disk-usage.ts";
import { healthOf } from "./health.ts";
import { shutDownNode } from "./host/host-shutdown.ts";
import { withImageEvents } from "./images/image-events.ts";
import { nodeInfo } from "./services/info.ts";
import { checkUnforcedLeave, hasUnfinishedLeave, leaveCluster, undoJoin } from "./membership/leave-cluster.ts";
import { type CreateGroup, forceNewCluster, foundCluster } from "./membership/found-cluster.ts";
import type { NodeAgentOptions } from "./membership/node-agent.ts";
import { ManagerServer, loadManagers, managerOptions } from "./membership/manager-server.ts";
import { Membership } from "./membership/membership.ts";
import { UNSET_ADDRESSES, currentAddresses, newAddresses } from "./addresses/own-addresses.ts";
import { enterCluster } from "./membership/join-cluster.ts";
import { recertify } from "./membership/rejoin.ts";

/** How long `swarm join` waits for the first session. The join itself has already succeeded. */
const FIRST_SESSION_MS = 10_000;
/** How long startup waits for task containers to be adopted, so that the first listings include them. */
const ADOPTION_MS = 3_000;
const POLL_MS = 20;
const SHUTTING_DOWN = "this node is shutting down; restart tsswarmd first";

export class SwarmNode {
  readonly imageHandlers: ReturnType<typeof createImageHandlers>;
  readonly volumeHandlers: ReturnType<typeof createVolumeHandlers>;
  readonly #options: NodeAgentOptions;
  readonly #joinKey = new JoinKey();
  #membership: Membership | undefined;
  /** Set instead of the membership while this manager waits for its unlock key. */
  #locked: LockedNode | undefined;
  #busy = false;
  #leaving: Promise<readonly WarningText[]> | undefined;
  /** Aborts when the daemon stops. */
  #stopping = new AbortController().signal;
  #shutdown: Promise<void> | undefined;
  /** Why this node could not resume the membership in its state directory. Empty if there is no problem. */
  #startError = "";

  constructor(options: Omit<NodeAgentOptions, "lock">) {
    this.#options = { ...options, lock: new NodeLock(options.options.stateDir, options.random) };
    this.imageHandlers = withImageEvents(
      createImageHandlers(options.components, withChanges),
      options.components.engine.events,
    );
    this.volumeHandlers = createVolumeHandlers(options.components.volumes, () =>
      this.#agent === undefined && this.#startError === "" ? undefined : options.components.volumeReporter,
    );
  }

  /**
   * Resumes the membership in the state directory. If that fails, the daemon still serves requests, so it can report
   * the error and accept `swarm leave --force`.
   */
  async start(signal: AbortSignal): Promise<void> {
    this.#stopping = signal;
    await this.#stopOrphans(signal);
    try {
      this.#locked = await startIfLocked(this.#options, this.#identityOptions(), signal);
      if (this.#locked === undefined) await this.#resume(signal);
      if (this.#agent !== undefined)
        await this.#until(() => this.#options.components.executor.hasAdopted, ADOPTION_MS, signal);
    } catch (error) {
      if (!isSwarmError(error, "FailedPrecondition")) throw error;
      this.#startError = error.message;
      this.#options.logger.error("this node cannot rejoin its cluster", { error: error.message });
    }
    if (hasUnfinishedLeave(this.#options))
      void this.leave({ force: true }, signal).catch((error: unknown) =>
        this.#options.logger.error("failed to finish leaving; run `tsswarm swarm leave`", { error: errorText(error) }),
      );
  }

  async #resume(signal: AbortSignal): Promise<void> {
    const { logger } = this.#options;
    const identity = await NodeIdentity.load(this.#identityOptions());
    if (identity === undefined && existsSync(this.#recoveryMark)) await undoJoin(this.#options);
    await rm(this.#recoveryMark, { recursive: true, force: true });
    if (identity === undefined) {
      logger.info("this node is not in a cluster; run `tsswarm swarm init` or `tsswarm swarm join`");
      return;
    }
    const addresses = this.#locked?.addresses ?? (await currentAddresses(this.#nodeDir, this.#options));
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
  }

  /** If the manager then fails to start, the node stays locked. */
  unlock(key: string, signal: AbortSignal): Promise<void> {
    return this.#exclusively(async () => {
      const { lock, logger } = this.#options;
      if (this.#locked === undefined)
        throw this.#membership === undefined ? notManager(false) : preconditionError("swarm is not locked");
      if (this.#shutdown !== undefined) throw preconditionError(SHUTTING_DOWN);
      await lock.disk.load();
      if (lock.disk.isLocked) lock.disk.unlock(key);
      const { port } = this.#locked;
      port.close();
      try {
        await this.#resume(signal);
      } finally {
        if (this.#membership === undefined) await port.open();
      }
      if (this.#membership === undefined)
        throw preconditionError(`this node's identity is missing from ${this.#nodeDir}`);
      logger.info("this manager was unlocked");
    });
  }

  diskUsage(signal: AbortSignal): AsyncIterable<DiskUsageResponse> {
    return diskUsage(this.#options.components, signal);
  }

  /** Containers keep running. */
  async close(): Promise<void> {
    await this.#membership?.close();
    this.#locked?.port.close();
    await this.#locked?.nodeAgent.close();
    this.#membership = undefined;
    this.#locked = undefined;
  }

  /** Stops all containers because the host is shutting down. Later calls get the result of the first. */
  async shutDown(): Promise<void> {
    this.#shutdown ??= shutDownNode(this.#options, this.#membership ?? this.#locked?.nodeAgent);
    await this.#shutdown;
    // Only the agent stops tasks, and this node has none.
    if (this.#startError !== "") throw preconditionError(`this node's tasks were not stopped: ${this.#startError}`);
  }

  get isShuttingDown(): boolean {
    return this.#shutdown !== undefined;
  }

  /** Throws FailedPrecondition on a node that is not a manager. */
  control(): ClusterControl {
    return this.manager().control;
  }

  get membership(): Membership | undefined {
    return this.#membership;
  }

  role(): "none" | "worker" | "manager" | "locked" {
    if (this.#locked !== undefined) return "locked";
    if (this.#membership === undefined) return "none";
    return this.#membership.manager === undefined ? "worker" : "manager";
  }

  /** Throws FailedPrecondition on a node that is not a manager. */
  manager(): GroupManager {
    const manager = this.#membership?.manager;
    if (this.#startError !== "") throw preconditionError(this.#startError);
    if (this.#locked !== undefined) throw lockedError();
    if (manager === undefined) throw notManager(this.#membership !== undefined);
    return manager;
  }

  init(request: SwarmInitRequest, signal: AbortSignal): Promise<SwarmInitResponse> {
    return this.#exclusively(async () => {
      if (request.forceNewCluster) return this.#forceNewCluster(request, signal);
      this.#requireNoCluster();
      const { addresses, note } = await newAddresses(this.#options, request);
      const { availability } = request;
      const { newClusterSpec } = await import("./membership/tunnel-checks.ts");
      const spec = await newClusterSpec(this.#options, request.spec, signal);
      const nodeId = newId(this.#options.random);
      const made = await this.#bootstrap(addresses, signal, (managers, options, csrPem) =>
        managers.create(
          options,
          { nodeId, spec, availability, csrPem, advertiseAddr: addresses.advertiseAddr },
          signal,
        ),
      );
      const { clusterId, joinTokenWorker, unlockKey } = made;
      return { nodeId, clusterId, joinTokenWorker, unlockKey, addr: addresses.advertiseAddr, addressNote: note };
    });
  }

  /** Throws unless this node could create a cluster. An interrupted recovery may still be rolling back. */
  async checkCanRecover(header: RestoreHeader, signal: AbortSignal): Promise<void> {
    await this.#until(() => !this.#busy, FIRST_SESSION_MS, signal);
    if (this.#locked !== undefined) throw lockedError();
    this.#requireNoCluster();
    await newAddresses(this.#options, { ...UNSET_ADDRESSES, ...header });
  }

  /** Creates a single-manager cluster from a backup. */
  restore(
    request: { readonly header: RestoreHeader } & Pick<RestoreGroupRequest, "backup" | "recovery">,
    signal: AbortSignal,
  ): Promise<RestoreResponse> {
    return this.#exclusively(async () => {
      this.#requireNoCluster();
      const { backup, header, recovery } = request;
      const { addresses } = await newAddresses(this.#options, { ...UNSET_ADDRESSES, ...header });
      const nodeId = newId(this.#options.random);
      const availability = NodeSpec_Availability.ACTIVE;
      const { components, lock } = this.#options;
      const protection = await components.clusterNetworks.protectionFile.read(lock.protectionPaths);
      if (recovery !== undefined) await mkdir(this.#recoveryMark, { recursive: true, mode: 0o700 });
      const { clusterId, unlockKey } = await this.#bootstrap(addresses, signal, (managers, options, csrPem) =>
        managers.restore(
          options,
          {
            backup,
            recovery,
            protection,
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
      await rm(this.#recoveryMark, { recursive: true, force: true });
      return { nodeId, clusterId, unlockKey, addr: addresses.advertiseAddr };
    });
  }

  join(request: SwarmJoinRequest, signal: AbortSignal): Promise<SwarmJoinResponse> {
    return this.#exclusively(async () => {
      const found = this.#membership;
      if (found !== undefined && found.agent.connection.kind !== "connected")
        return this.#rejoin(found, request, signal);
      this.#requireNoCluster();
      const remotes = request.remoteAddrs.map((addr) => managerAddr(addr));
      const { addresses } = await newAddresses(this.#options, request, remotes);
      try {
        const { identity, part } = await enterCluster(
          { ...this.#options, addresses },
          { ...request, remotes, identityOptions: this.#identityOptions(), joinKey: this.#joinKey },
          signal,
        );
        const { nodeId, role } = identity.info;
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

  /** Stops this node's tasks and deletes its cluster state. `signal` ends only the wait, which another call resumes. */
  leave({ force }: { readonly force: boolean }, signal: AbortSignal): Promise<readonly WarningText[]> {
    this.#leaving ??= this.#exclusively(async () => {
      const manager = this.#membership?.manager;
      if (this.#membership === undefined && !existsSync(this.#nodeDir))
        throw preconditionError("This node is not part of a swarm", because("not-in-cluster"));
      if (!force) checkUnforcedLeave(this.#locked === undefined ? manager : "locked");
      await this.#options.components.volumeLeases.disarmAll("the home is leaving the cluster");
      const parts = { agent: this.#agent, manager, close: () => this.close() };
      const warnings = await leaveCluster(this.#options, parts, this.#stopping);
      // A node that failed to start has no agent to stop its tasks.
      await this.#stopOrphans(this.#stopping);
      this.#startError = "";
      this.#options.logger.info("this node has left its cluster", { warnings: warnings.join("; ") });
      return warnings;
    }).finally(() => (this.#leaving = undefined));
    return abortable(this.#leaving, signal);
  }

  /** Resolves with a one-line status once the node's components have responded. */
  health(): Promise<string> {
    return healthOf(this.#options.components, this.#locked === undefined ? this.#membership : "locked");
  }

  info(): Promise<InfoResponse> {
    const { clock, components, options } = this.#options;
    const { stateDir } = options;
    return nodeInfo({
      components,
      clock,
      stateDir,
      membership: this.#membership,
      locked: this.#locked,
      startError: this.#startError,
      isLeaving: this.#leaving !== undefined,
    });
  }

  async #bootstrap(addresses: NodeAddresses, signal: AbortSignal, create: CreateGroup): Promise<BootstrapResult> {
    try {
      const identityOptions = this.#identityOptions();
      const { identity, made, part } = await foundCluster(
        { ...this.#options, addresses },
        { create, identityOptions },
        signal,
      );
      await this.#untilSession(await this.#open(identity, { addresses, part }, signal), signal);
      return made;
    } catch (error) {
      await this.#rollBack();
      throw error;
    }
  }

  async #forceNewCluster(request: SwarmInitRequest, signal: AbortSignal): Promise<SwarmInitResponse> {
    if (this.#locked !== undefined) throw lockedError();
    const context = { ...this.#options, nodeDir: this.#nodeDir, membership: this.#membership };
    const membership = await forceNewCluster(context, request, signal);
    await this.#untilSession(membership, signal);
    const call = { caller: { kind: "local" }, signal } as const;
    const joinTokenWorker = (await this.control().getCluster({}, call)).rootCa?.joinTokenWorker ?? "";
    const { key: unlockKey } = await this.control().getUnlockKey({}, call);
    const { clusterId, nodeId } = membership.identity.info;
    return { nodeId, clusterId, joinTokenWorker, unlockKey, addr: membership.addresses.advertiseAddr };
  }

  async #open(
    identity: NodeIdentity,
    parts: { readonly addresses: NodeAddresses; readonly part: ManagerServer | undefined },
    signal: AbortSignal,
  ): Promise<Membership> {
    const membership = await Membership.open(
      { ...this.#options, ...parts, identity, nodeAgent: this.#locked?.nodeAgent },
      signal,
    );
    this.#locked = undefined;
    this.#membership = membership;
    return membership;
  }

  /** Reconnects under the existing ID after the managers' addresses or root CA have changed. */
  async #rejoin(membership: Membership, request: SwarmJoinRequest, signal: AbortSignal): Promise<SwarmJoinResponse> {
    const { agent, identity } = membership;
    const { remoteAddrs } = request;
    await recertify({ identity, nodeDir: this.#nodeDir }, request, signal);
    await agent.learn(remoteAddrs.map((addr) => managerAddr(addr)));
    await this.#untilSession(membership, signal);
    const { nodeId, role } = identity.info;
    const { connection } = agent;
    if (connection.kind === "connected")
      return { nodeId, role: role === "manager" ? NodeRole.MANAGER : NodeRole.WORKER };
    throw unavailable(
      `this node is already part of that swarm, but cannot reach a manager at ${remoteAddrs.join(", ")}: ${connection.error}`,
    );
  }

  /** Rolls back a failed init or join. */
  async #rollBack(): Promise<void> {
    await this.close();
    await undoJoin(this.#options);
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

  get #agent(): Agent | undefined {
    return (this.#membership ?? this.#locked?.nodeAgent)?.agent;
  }

  get #nodeDir(): string {
    return join(this.#options.options.stateDir, "node");
  }

  /** Exists while a recovery creates the cluster, so that what a crash leaves of it can be discarded. */
  get #recoveryMark(): string {
    return join(this.#nodeDir, "recovering");
  }

  #identityOptions(): IdentityOptions {
    const { clock, lock, random, logger } = this.#options;
    return { dir: this.#nodeDir, keyWrapper: lock, clock, random, logger: logger.child("identity") };
  }

  #stopOrphans(signal: AbortSignal): Promise<void> {
    const { clock, logger, options } = this.#options;
    const { cgroupParent, stateDir } = options;
    const dirs = ["containers", "engine"].map((name) => join(stateDir, name));
    return killOrphans({ dirs, cgroupParent, clock, logger }, signal);
  }

  #requireNoCluster(): void {
    if (this.#shutdown !== undefined) throw preconditionError(SHUTTING_DOWN);
    if (this.#startError !== "") throw preconditionError(this.#startError);
    if (this.#agent !== undefined) {
      throw preconditionError(
        'This node is already part of a swarm. Use "tsswarm swarm leave" to leave this swarm and join another one.',
        because("already-in-cluster"),
      );
    }
    // The next daemon would resume that leave in the new cluster.
    if (hasUnfinishedLeave(this.#options))
      throw preconditionError("this node has not finished leaving its cluster: run `tsswarm swarm leave` again");
    if (existsSync(join(this.#options.options.stateDir, "manager"))) {
      throw preconditionError(
        `${join(this.#options.options.stateDir, "manager")} holds the state of a cluster, but this node's identity is missing: restore the node directory, or discard the state with 'tsswarm swarm leave --force'`,
      );
    }
  }

  /** Allows only one init, join, leave or unlock at a time. */
  async #exclusively<T>(body: () => Promise<T>): Promise<T> {
    if (this.#busy)
      throw preconditionError("another init, join or leave is in progress on this node; wait for it to finish");
    this.#busy = true;
    try {
      return await body();
    } finally {
      this.#busy = false;
    }
  }
}

/** The error for cluster requests on a node that is not a manager. The texts are Docker's. */
function notManager(inCluster: boolean): SwarmError {
  return preconditionError(
    inCluster
      ? "This node is not a swarm manager. Worker nodes can't be used to view or modify cluster state. Please run this command on a manager node or promote the current node to a manager."
      : 'This node is not a swarm manager. Use "tsswarm swarm init" or "tsswarm swarm join" to connect this node to swarm and try again.',
    because(inCluster ? "worker-node" : "not-in-cluster"),
  );
}
