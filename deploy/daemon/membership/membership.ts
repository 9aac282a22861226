// A node's membership in one cluster: its identity, its agent and, while it has a manager certificate, its manager. It
// opens on join or when the daemon starts as a member, and closes on leave or shutdown. Role changes do not affect
// tasks.

import {
  type Agent,
  type Issuer,
  type NodeIdentity,
  TrustFollower,
  certificateReporter,
  renewingIssuer,
} from "../../../agent/index.ts";
import type { GroupManager } from "../../../manager/index.ts";
import { AssertionError } from "../../../proto/base/assert.ts";
import { childSignal } from "../../../proto/base/abort.ts";
import { Backoff } from "../../../proto/base/backoff.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { Group } from "../../../proto/base/task-group.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { type RpcChannel, tlsChannel } from "../../../proto/rpc/channel.ts";
import { type ClientSecurity, clientCredentials } from "../../../proto/rpc/tls.ts";
import { localListenerAddr } from "../addresses/addresses.ts";
import type { NodeAddresses } from "../addresses/config.ts";
import { openImageListener } from "../images/image-listener.ts";
import { ManagerServer, removeManagerState, loadManagers, managerOptions } from "./manager-server.ts";
import { NodeAgent, type NodeAgentOptions } from "./node-agent.ts";

export interface MembershipOptions extends NodeAgentOptions {
  readonly identity: NodeIdentity;
  readonly addresses: NodeAddresses;
  /** Set if the node is already a manager. */
  readonly part: ManagerServer | undefined;
  /** Set if the agent was started while the node was locked. */
  readonly nodeAgent?: NodeAgent | undefined;
}

/** Backoff between attempts to start the manager. */
const RETRY_FIRST_MS = 1_000;
const RETRY_MAX_MS = 30_000;

export class Membership {
  readonly identity: NodeIdentity;
  readonly agent: Agent;
  readonly #nodeAgent: NodeAgent;
  readonly #issuer: Issuer;
  readonly #options: MembershipOptions;
  readonly #group: Group = new Group(new AbortController().signal);
  /** Raised when the certificate is renewed or this manager is removed from the Raft group. */
  readonly #roleChanged: Notifier = new Notifier();
  #addresses: NodeAddresses;
  #managerServer: ManagerServer | undefined;
  /** Serializes starting and stopping the manager. */
  #lock: Promise<void> = Promise.resolve();
  #problem = "";
  /** Stops serving images and volumes to other nodes, and ends volume jobs. */
  #closeImages: () => Promise<void> = () => Promise.resolve();

  private constructor(options: MembershipOptions, nodeAgent: NodeAgent) {
    const { addresses, identity, part } = options;
    this.#options = options;
    this.identity = identity;
    this.#addresses = addresses;
    this.#nodeAgent = nodeAgent;
    this.agent = nodeAgent.agent;
    this.#issuer = renewingIssuer(() => identity, { addresses: () => this.#issuers(), dial: this.#dial });
    if (part !== undefined) this.#startManager(part);
  }

  /** Starts all components. Tasks keep running whether or not a manager responds. Closes the manager on failure. */
  static async open(options: MembershipOptions, signal: AbortSignal): Promise<Membership> {
    const { addresses, components, identity, part } = options;
    const managers = part === undefined ? identity.managers : [addresses.advertiseAddr, ...identity.managers];
    let { nodeAgent } = options;
    try {
      const { clusterId, nodeId } = identity.info;
      nodeAgent ??= await NodeAgent.open(options, { clusterId, nodeId, addresses, managers }, signal);
    } catch (error) {
      await part?.close();
      throw error;
    }
    const membership = new Membership(options, nodeAgent);
    const { listenAddr } = options.addresses;
    const { nat, peers, volumeJobs, volumeLeases: leases } = components;
    membership.#closeImages = await openImageListener({
      ...options,
      identity,
      listenAddr,
      nat,
      peers,
      volumeJobs,
      leases,
    });
    membership.#run();
    return membership;
  }

  /** Dials the local manager at its listen address, because the advertised one may be stale or belong to a router. */
  readonly #dial = (address: string, security: ClientSecurity): RpcChannel => {
    const { advertiseAddr, listenAddr } = this.#addresses;
    return tlsChannel(
      this.#managerServer !== undefined && address === advertiseAddr ? localListenerAddr(listenAddr) : address,
      security,
    );
  };

  get addresses(): NodeAddresses {
    return this.#addresses;
  }

  get dashboard(): ManagerServer["dashboard"] {
    return this.#managerServer?.dashboard;
  }

  /** Undefined while this node is not a manager. */
  get manager(): GroupManager | undefined {
    return this.#managerServer?.manager;
  }

  /** Why this node's role differs from its certificate's. Empty if they match. */
  get problem(): string {
    return this.#problem;
  }

  /** Makes this node's manager the cluster's only one, keeping all the state in its log. */
  async forceNewCluster(addresses: NodeAddresses, signal: AbortSignal): Promise<void> {
    await this.#exclusively(async () => {
      await this.#managerServer?.close();
      this.#managerServer = undefined;
      this.#addresses = addresses;
      try {
        const options = { ...this.#options, addresses };
        const managers = await loadManagers();
        const manager = await managers.forceNewCluster(
          managerOptions(options, () => this.identity),
          signal,
        );
        this.#startManager(await ManagerServer.over(options, manager));
      } finally {
        // After a failure, this retries opening the state on disk.
        this.#roleChanged.raise();
      }
    });
  }

  /** Stops calls, sessions and loops. Containers keep running. */
  async close(): Promise<void> {
    this.#group.stop();
    const agentClosed = this.#nodeAgent.close();
    await this.#closeImages();
    await this.#exclusively(async () => {
      await this.#managerServer?.close();
      this.#managerServer = undefined;
    });
    // Any failure was already reported through onFailure.
    await this.#group.join().catch(() => undefined);
    await agentClosed;
  }

  #run(): void {
    const { identity } = this;
    const unsubscribe = identity.onChange(() => this.#roleChanged.raise());
    this.#group.signal.addEventListener("abort", unsubscribe, { once: true });
    const report = certificateReporter({ addresses: () => this.#issuers(), dial: this.#dial });
    const follower = new TrustFollower({ ...this.#options, report, onRootDropped: () => this.agent.reconnect() });
    this.#nodeAgent.connect({
      dial: (address) => this.#dial(address, clientCredentials(identity.tls)),
      onNode: (node, trust) => {
        identity.expectRole(node.role === NodeRole.MANAGER ? "manager" : "worker");
        follower.take(trust, node.certificate);
      },
    });
    this.#group.spawn((signal) => identity.run(this.#issuer, signal, () => this.manager));
    this.#group.spawn((signal) => follower.run(signal));
    this.#group.spawn((signal) => this.#followRole(signal));
    this.#group.join().catch((error: unknown) => this.#options.onFailure(error));
  }

  /** The managers to request certificates from, starting with the connected one. */
  #issuers(): readonly string[] {
    const { connection, managers } = this.agent;
    const own = this.#managerServer === undefined ? [] : [this.#addresses.advertiseAddr];
    return [...new Set([...(connection.kind === "connected" ? [connection.manager] : []), ...own, ...managers])];
  }

  /** Starts and stops the manager to match the certificate and the Raft membership, until the signal aborts. */
  async #followRole(signal: AbortSignal): Promise<void> {
    const { clock, logger, random } = this.#options;
    const backoff = new Backoff({ firstMs: RETRY_FIRST_MS, maxMs: RETRY_MAX_MS, random });
    for (;;) {
      try {
        this.#problem = await this.#exclusively(() => this.#reconcileRole(signal));
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof AssertionError) throw error;
        this.#problem = `this node cannot become a manager: ${errorText(error)}`;
        logger.warn("this node cannot become a manager yet; retrying", { error: errorText(error) });
      }
      if (this.#problem === "") backoff.reset();
      await this.#roleChanged.waitAtMost(clock, this.#problem === "" ? undefined : backoff.nextMs(), signal);
    }
  }

  /** Starts or stops the manager as needed. Returns the remaining problem, or an empty string. */
  async #reconcileRole(signal: AbortSignal): Promise<string> {
    signal.throwIfAborted();
    const { role } = this.identity.info;
    const { logger, options } = this.#options;
    if (this.#managerServer !== undefined) {
      const removed = this.#managerServer.manager.removed.aborted;
      if (role === "manager" && !removed) return "";
      await this.#managerServer.close();
      this.#managerServer = undefined;
      await removeManagerState(options.stateDir);
      logger.warn(
        "this node is no longer a manager (demoted or removed from the Raft group); its containers keep running",
      );
      if (role === "manager")
        return "this node was removed from the Raft group; it becomes a worker as soon as a manager issues it a worker certificate";
    }
    if (role === "worker") {
      await removeManagerState(options.stateDir);
      await this.#options.lock.release();
      return "";
    }
    this.#startManager(await this.#becomeManager(signal));
    logger.info("this node is now a manager");
    return "";
  }

  async #becomeManager(signal: AbortSignal): Promise<ManagerServer> {
    const { identity } = this;
    const options = { ...this.#options, addresses: this.#addresses };
    using child = childSignal(signal);
    const unsubscribe = identity.onChange(() => {
      if (identity.info.role === "worker") child.abort(new Error("this node was demoted to a worker"));
    });
    try {
      const managers = await loadManagers();
      const own = await managers.open(
        managerOptions(options, () => identity),
        child.signal,
      );
      if (own !== undefined) return await ManagerServer.over(options, own);
      const contacts = this.#issuers().filter((addr) => addr !== this.#addresses.advertiseAddr);
      return await ManagerServer.join(options, contacts, child.signal);
    } finally {
      unsubscribe();
    }
  }

  #startManager(part: ManagerServer): void {
    this.#managerServer = part;
    const { removed } = part.manager;
    // A removal recorded in the log is signaled before a listener can be added.
    if (removed.aborted) this.#roleChanged.raise();
    else removed.addEventListener("abort", () => this.#roleChanged.raise(), { once: true });
    part.run(
      (signal) => this.identity.renew(this.#issuer, signal),
      (error) => this.#options.onFailure(error),
    );
    this.agent.dialNext(this.#addresses.advertiseAddr);
  }

  async #exclusively<T>(body: () => Promise<T>): Promise<T> {
    const before = this.#lock;
    const turn = Promise.withResolvers<undefined>();
    this.#lock = turn.promise;
    await before;
    try {
      return await body();
    } finally {
      turn.resolve(undefined);
    }
  }
}
