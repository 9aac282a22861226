// The node agent. It runs its known tasks whether or not managers are reachable, and maintains a session with one
// manager. The executor and the dial function are injected.

import { join } from "node:path";
import { AssertionError } from "../proto/base/assert.ts";
import { abortable, childSignal, withDeadline } from "../proto/base/abort.ts";
import type { Clock } from "../proto/base/clock.ts";
import { errorText, isSwarmError, unavailable } from "../proto/base/errors.ts";
import { Group } from "../proto/base/task-group.ts";
import type { Logger } from "../proto/base/log.ts";
import { Notifier } from "../proto/base/notifier.ts";
import type { Random } from "../proto/base/random.ts";
import { type WarningText, asWarning } from "../proto/base/warning.ts";
import type { ImageSourcesService } from "../proto/gen/blobs.ts";
import type { NodeTrust } from "../proto/gen/ca-rotation.ts";
import type { NodeCaService } from "../proto/gen/ca.ts";
import type { DispatcherService, SessionMessage } from "../proto/gen/dispatcher.ts";
import type { NetworksService } from "../proto/gen/networks.ts";
import type { RoutersService } from "../proto/gen/routes.ts";
import type { RedisSetting } from "../proto/gen/redis.ts";
import type { StreamFrame, StreamOpen } from "../proto/gen/streams.ts";
import { type NormalizedNode, type NormalizedTask, normalizeNode } from "../proto/model/objects.ts";
import { isTerminal } from "../proto/model/task/state.ts";
import type { Client } from "../proto/rpc/methods.ts";
import { type ElectionLink, ElectionWatch } from "./election-watch.ts";
import type { Executor } from "./exec/executor.ts";
import { checkManagerRelease } from "./identity/manager-release.ts";
import { notifyLeave } from "./leave.ts";
import type { ClusterCredentials } from "./cluster-credentials.ts";
import { Journal } from "./journal.ts";
import { ManagerAddresses } from "./managers.ts";
import { ShutdownNotice } from "./shutdown-notice.ts";
import { StatusReporter } from "./status-reporter.ts";
import {
  type ImageFollower,
  type Redirect,
  type ReportHost,
  type VolumeFollower,
  type VolumeJobFollower,
  runSession,
} from "./session.ts";
import { type NetworkFollower, REPLY_TIMEOUT_MS } from "./session-networks.ts";
import { type FailedAttempt, SessionRetries } from "./session-retries.ts";
import type { RouterLink } from "./router-link.ts";
import { Streams } from "./streams.ts";
import { type ServeApi, type ServeStats, type ServeProbe, TaskSupervisor, type TaskCounts } from "./task-supervisor.ts";

/** Consecutive redirects to follow before backing off. */
const REDIRECTS_MAX = 3;

/** How long a node that leaves or shuts down waits for other nodes to confirm that they no longer route to it. */
const DRAIN_TIMEOUT_MS = 10_000;
/** The same limit while the node has routed tasks, whose open requests may take longer. */
const ROUTED_DRAIN_TIMEOUT_MS = 120_000;
/** How long a node that shuts down waits for the leader to store its tasks' last statuses. */
const REPORT_TIMEOUT_MS = 5_000;

/** A connection to one manager. */
export interface ManagerLink extends ElectionLink {
  readonly client: Client<typeof DispatcherService>;
  /** If absent, the agent does not watch networks. */
  readonly networks?: Client<typeof NetworksService>;
  /** If absent, the agent sends no router reports. */
  readonly routers?: Client<typeof RoutersService>;
  /** If absent, the agent does not report its images. */
  readonly images?: Client<typeof ImageSourcesService>;
  /** If absent, the agent does not check the manager's release. */
  readonly ca?: Pick<Client<typeof NodeCaService>, "getRootCaCertificate">;
  /** Whether the manager has completed the TLS handshake. */
  isConnected?(): boolean;
}

export interface AgentOptions {
  /** `<state>/agent`, which holds the journal and the manager list. */
  readonly dir: string;
  /** Manager addresses (host:port) to try if no list is stored. */
  readonly managers: readonly string[];
  /** Connects with this node's certificate. Called for each session, so that a renewed certificate is picked up. */
  readonly dial: (address: string) => ManagerLink;
  /** Until this resolves, the agent only runs its known tasks. */
  readonly mayDial?: Promise<unknown>;
  readonly executor: Executor;
  /** Watches the cluster's networks. */
  readonly networks?: NetworkFollower;
  readonly router?: Pick<RouterLink, "connect" | "drain">;
  /** Reports local images to the leader and learns which nodes have other images. */
  readonly images?: ImageFollower;
  /** Reports this node's volumes. */
  readonly volumes?: VolumeFollower;
  /** Runs the volume jobs that the leader assigns. */
  readonly volumeJobs?: VolumeJobFollower;
  /** Arms and disarms the leases of this node's volumes. */
  readonly volumeLeases?: Pick<VolumeFollower, "run">;
  /** Reports what this node has at the host paths that services write to. */
  readonly hostPaths?: Pick<VolumeFollower, "run">;
  readonly reportHost?: ReportHost | undefined;
  /** Serves this node's resource usage. */
  readonly stats?: ServeStats;
  /** Serves connections to this node's Docker API that the leader relays. */
  readonly api?: ServeApi | undefined;
  /** Serves `cp` and `port-forward`. */
  readonly enter?: TaskSupervisor["stream"];
  /** Checks the host for `doctor --cluster`. */
  readonly doctor?: (signal: AbortSignal) => ReturnType<TaskSupervisor["stream"]>;
  /** Lists what a reboot would stop or delete. */
  readonly workloads?: () => ReturnType<TaskSupervisor["stream"]>;
  /** Receives the cluster's registry credentials. */
  readonly logins?: Pick<ClusterCredentials, "take">;
  /** Receives the cluster's Redis setting, or undefined if there is none. */
  readonly onRedis?: ((setting: RedisSetting | undefined) => void) | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** For the node's description. */
  readonly rejoinHash?: string | undefined;
  readonly memoryUsedPercent?: () => number;
  /** Called whenever a manager sends this node's object (role, availability). */
  readonly onNode?: (node: NormalizedNode, trust: NodeTrust | undefined) => void;
}

export type Connection =
  | { readonly kind: "connected"; readonly manager: string }
  /** `error` is why the last attempt failed. It is empty until one has failed. */
  | { readonly kind: "connecting"; readonly error: string };

export class Agent {
  readonly #options: AgentOptions;
  readonly #managers: ManagerAddresses;
  readonly #retries: SessionRetries;
  readonly #reporter: StatusReporter;
  readonly #worker: TaskSupervisor;
  readonly #shutdown: ShutdownNotice;
  readonly #leaving = new AbortController();
  /** Raised to cut a retry delay short. */
  readonly #wake = new Notifier();
  #connection: Connection = { kind: "connecting", error: "" };
  #node: NormalizedNode | undefined;
  /** Ends the current connection. */
  #redial = new AbortController();
  /** host:port of the manager to dial next. */
  #next: string | undefined;
  /** The monotonic time at which the node registered on the current connection. */
  #connectedAtMs = 0;
  #isFallbackRouter = false;

  constructor(options: AgentOptions) {
    this.#options = options;
    const { clock, executor, logger, networks, random } = options;
    this.#managers = new ManagerAddresses({ path: join(options.dir, "managers.json"), random, logger });
    this.#retries = new SessionRetries({
      random,
      nodeCount: () => networks?.table?.nodes.size ?? 0,
      managerCount: () => this.managers.length,
    });
    this.#reporter = new StatusReporter({ clock });
    this.#shutdown = new ShutdownNotice({ clock, logger });
    const journal = new Journal({ dir: join(options.dir, "journal"), logger });
    const probe: ServeProbe | undefined = networks?.probe?.bind(networks);
    const receiveImage = options.images?.receive.bind(options.images);
    const { api, doctor, enter, stats, workloads } = options;
    const serves = { probe, receiveImage, api, doctor, enter, stats, workloads, volumes: options.volumes?.serve };
    this.#worker = new TaskSupervisor({
      executor,
      journal,
      reporter: this.#reporter,
      ...serves,
      clock,
      random,
      logger,
    });
  }

  get connection(): Connection {
    return this.#connection;
  }

  /** Whether the leader needs this router to stay healthy without its overlay network. */
  get isFallbackRouter(): boolean {
    return this.#isFallbackRouter;
  }

  /** This node's object as last sent by a manager. Undefined before the first session. */
  get node(): NormalizedNode | undefined {
    return this.#node;
  }

  /** Addresses as host:port. */
  get managers(): readonly string[] {
    return this.#managers.addresses;
  }

  counts(): TaskCounts {
    return this.#worker.counts();
  }

  tasks(): readonly NormalizedTask[] {
    return this.#worker.tasks();
  }

  /** Serves a local task's stream to a local client. */
  stream(open: StreamOpen, input: AsyncIterable<StreamFrame>, signal: AbortSignal): AsyncIterable<StreamFrame> {
    return this.#worker.stream(open, input, signal);
  }

  /**
   * Runs until `signal` aborts, and leaves containers running. Rejects on a failed assertion or an unreadable journal.
   */
  async run(signal: AbortSignal): Promise<void> {
    const group = new Group(signal);
    await this.#managers.load(this.#options.managers);
    await this.#worker.start(group.signal);
    group.spawn(() => this.#worker.join());
    group.spawn(async (stop) => {
      if (this.#options.mayDial !== undefined) await abortable(this.#options.mayDial, stop);
      await this.#connect(stop);
    });
    await group.join();
  }

  /** Adds manager addresses (host:port), which are tried first. */
  async learn(addresses: readonly string[]): Promise<void> {
    await this.#managers.replace([...addresses, ...this.managers]);
    const [first] = addresses;
    if (first !== undefined) this.dialNext(first);
  }

  /** Dials this manager (host:port) immediately, unless a session is already open. */
  dialNext(address: string): void {
    if (this.#connection.kind === "connected") return;
    this.#next = address;
    this.#wake.raise();
  }

  /** Replaces the connection to the manager, which ends its streams. Tasks are unaffected. */
  reconnect(): void {
    this.#redial.abort(unavailable("the node is reconnecting to the manager"));
  }

  /**
   * Leaves the cluster: drains traffic, ends the session, stops and removes all tasks, and notifies the managers. `run`
   * then stays idle. Every wait has a limit. Returns warnings.
   */
  async leave(signal: AbortSignal): Promise<readonly WarningText[]> {
    const { clock, dial, logger } = this.#options;
    await this.#options.router?.drain(signal);
    const near = this.#connection.kind === "connected" ? [this.#connection.manager] : [];
    // Drain while the session is still open, because tasks can take a long time to stop.
    if (near.length > 0) await this.#drainTraffic(signal);
    this.#leaving.abort();
    const stuck = await this.#worker.removeAll(signal);
    this.#options.logins?.take({ complete: true, updated: [], removed: [] });
    // Notify last: the managers replace the tasks immediately, and no task may run twice.
    if (stuck.length > 0)
      return stuck.map((task) =>
        asWarning(
          "leave-leftovers",
          `task ${task.id} of ${task.serviceName} did not stop cleanly; see the daemon's log`,
        ),
      );
    return notifyLeave({ clock, dial, logger, managers: [...new Set([...near, ...this.managers])] }, signal);
  }

  /**
   * Prepares for the shutdown of the host: notifies the leader, waits for tasks that move and drains traffic. Every wait
   * has a limit. Call it once.
   */
  async prepareShutdown(signal: AbortSignal): Promise<void> {
    if (this.#connection.kind !== "connected") this.#wake.raise();
    await Promise.all([this.#shutdown.give(signal), this.#options.router?.drain(signal)]);
    if (this.#connection.kind === "connected") await this.#drainTraffic(signal);
  }

  /** Stops all tasks for the shutdown of the host, and starts no new ones. Resolves when none is running. */
  stopTasks(signal: AbortSignal): Promise<void> {
    return this.#worker.stopAll(signal);
  }

  /** After the tasks have stopped: waits at most `ms` until other nodes have or can take over the protected volumes. */
  untilHandedOver(ms: number, signal: AbortSignal): Promise<void> {
    return this.#shutdown.untilHandedOver(ms, signal);
  }

  /** Waits briefly for the leader to store all statuses. The rest are reported from the journal at the next start. */
  async untilReported(parent: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    if (this.#connection.kind !== "connected") return;
    try {
      const bound = { clock, ms: REPORT_TIMEOUT_MS, what: "reporting stopped tasks", parent };
      await withDeadline(bound, (signal) => this.#reporter.untilAccepted(signal));
    } catch (error) {
      if (!isSwarmError(error, "DeadlineExceeded")) throw error;
      logger.warn("some stopped tasks were not reported to a manager", { error: error.message });
    }
  }

  #hasRoutedTasks(): boolean {
    return this.tasks().some(({ routeTargets, status }) => routeTargets !== undefined && !isTerminal(status.state));
  }

  async #drainTraffic(parent: AbortSignal): Promise<void> {
    const { clock, logger, networks } = this.#options;
    try {
      const ms = this.#hasRoutedTasks() ? ROUTED_DRAIN_TIMEOUT_MS : DRAIN_TIMEOUT_MS;
      const bound = { clock, ms, what: "draining traffic from this node", parent };
      await withDeadline(bound, async (signal) => networks?.withdrawAll?.(signal));
    } catch (error) {
      parent.throwIfAborted();
      if (error instanceof AssertionError) throw error;
      logger.warn("failed to drain traffic; connections may still reach this node while its tasks stop", {
        error: errorText(error),
      });
    }
  }

  async #connect(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    const child = childSignal(signal);
    this.#leaving.signal.addEventListener("abort", () => child.abort(), { once: true });
    if (this.#leaving.signal.aborted) child.abort();
    const stopped = (): boolean => child.signal.aborted;
    let redirects = 0;
    while (!stopped()) {
      let attempt: FailedAttempt = { cause: "redirect loop", sessionMs: undefined };
      const address = this.#next ?? this.#managers.pick();
      this.#next = undefined;
      try {
        if (address === undefined) throw new Error("no manager address is known");
        const timeoutMs = this.#retries.registerTimeoutMs({ isRedirected: redirects > 0 });
        const redirect = await this.#runSessions(address, timeoutMs, child.signal);
        await this.#managers.replace(redirect.managers);
        this.#next = redirect.leaderAddr;
        redirects += 1;
        if (redirects <= REDIRECTS_MAX) continue;
      } catch (error) {
        if (error instanceof AssertionError) throw error;
        if (stopped()) break;
        attempt = {
          cause: isSwarmError(error, "DeadlineExceeded") ? "timeout" : "error",
          sessionMs: this.#connection.kind === "connected" ? clock.monotonicMs() - this.#connectedAtMs : undefined,
        };
        this.#connection = { kind: "connecting", error: errorText(error) };
        if (address !== undefined) this.#managers.failed(address);
        logger.warn("manager session failed", { manager: address ?? "", error: errorText(error) });
      }
      redirects = 0;
      await this.#pause(this.#retries.failed(attempt), child.signal);
    }
    child.release();
    this.#connection = { kind: "connecting", error: "" };
  }

  /** Resolves after `ms`, when there is a new address to dial, or when the signal aborts. */
  async #pause(ms: number, signal: AbortSignal): Promise<void> {
    await this.#wake.waitAtMost(this.#options.clock, ms, signal).catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
  }

  /** Runs sessions over one connection until one fails or the manager redirects to the leader. */
  async #runSessions(address: string, registerTimeoutMs: number, signal: AbortSignal): Promise<Redirect> {
    const { clock, executor, logger, networks: follower, router } = this.#options;
    const link = this.#options.dial(address);
    const routing = link.routers && router && { routing: { client: link.routers, router } };
    const networks = link.networks && follower && { client: link.networks, follower, ...routing };
    const images = link.images && this.#options.images && { client: link.images, follower: this.#options.images };
    const redial = new AbortController();
    this.#redial = redial;
    const child = childSignal(signal);
    redial.signal.addEventListener("abort", () => child.abort(redial.signal.reason), { once: true });
    const streams = new Streams({ client: link.client, worker: this.#worker, logger, signal: child.signal });
    const elections = new ElectionWatch({
      ...this.#options,
      nodeCount: () => follower?.table?.nodes.size ?? 0,
      onElected: (leaderAddr) => {
        this.#next = leaderAddr;
        this.#wake.raise();
        child.abort(unavailable(`the managers have elected ${leaderAddr}`));
      },
      signal: streams.signal,
    });
    executor.connect?.((taskId, until) =>
      link.client.taskFiles({ taskId }, { signal: AbortSignal.any([until, streams.signal]) }),
    );
    try {
      const root = await link.ca?.getRootCaCertificate({}, { signal: child.signal, timeoutMs: registerTimeoutMs });
      if (root !== undefined) checkManagerRelease(address, root);
      let sessionId = "";
      for (;;) {
        const end = await runSession(
          {
            client: link.client,
            sessionId,
            registerTimeoutMs: sessionId === "" ? registerTimeoutMs : REPLY_TIMEOUT_MS,
            // A manager that has accepted the connection is alive, and has probably queued this node.
            registerExtensionMs: () =>
              sessionId === "" && link.isConnected?.() === true
                ? this.#retries.registerTimeoutMs({ isRedirected: true }) - registerTimeoutMs
                : 0,
            describe: async () => ({ ...(await executor.describe()), rejoinHash: this.#options.rejoinHash }),
            isDiskNearlyFull: executor.isDiskNearlyFull,
            memoryUsedPercent: this.#options.memoryUsedPercent,
            worker: this.#worker,
            reporter: this.#reporter,
            shutdown: this.#shutdown,
            networks,
            images,
            volumes: this.#options.volumes,
            volumeJobs: this.#options.volumeJobs,
            volumeLeases: this.#options.volumeLeases,
            hostPaths: this.#options.hostPaths,
            reportHost: this.#options.reportHost,
            logins: this.#options.logins,
            onRedis: this.#options.onRedis,
            clock,
            onHeartbeat: ({ isFallbackRouter, periodMs }) => {
              this.#isFallbackRouter = isFallbackRouter === true;
              this.#retries.heartbeatMs = periodMs;
            },
            onMessage: (message) => this.#onMessage(message, { address, elections, streams }),
          },
          streams.signal,
        );
        if (end.kind === "redirect") return end;
        sessionId = end.sessionId;
      }
    } catch (error) {
      if (!redial.signal.aborted || error instanceof AssertionError) throw error;
      return { leaderAddr: address, managers: [] };
    } finally {
      child.release();
      this.#shutdown.disconnected();
      executor.connect?.(undefined);
      await streams.close();
      link.close();
    }
  }

  async #onMessage(
    message: SessionMessage,
    from: { readonly address: string; readonly elections: ElectionWatch; readonly streams: Streams },
  ): Promise<void> {
    if (this.#connection.kind !== "connected") {
      this.#options.logger.info("manager session established", { manager: from.address });
      this.#connection = { kind: "connected", manager: from.address };
      this.#connectedAtMs = this.#options.clock.monotonicMs();
      this.#managers.worked(from.address);
    }
    if (message.node !== undefined) {
      this.#node = normalizeNode(message.node);
      this.#options.onNode?.(this.#node, message.trust);
    }
    const others = message.managers.filter((address) => address !== from.address);
    if (message.term !== undefined) from.elections.follow(others, message.term);
    await this.#managers.replace(message.managers);
    for (const request of message.streams) from.streams.open(request);
  }
}
