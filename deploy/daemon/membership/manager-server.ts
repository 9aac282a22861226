// Opens and closes this node's manager together with its cluster listener. membership.ts decides when. The manager's
// code is loaded lazily here, so workers use less memory.

import { rm } from "node:fs/promises";
import type { Socket } from "node:net";
import { hostname } from "node:os";
import { join } from "node:path";
import type { AgentComponents, Environment, NodeIdentity } from "../../../agent/index.ts";
import type { GroupManager, GroupManagerOptions, GroupManagers } from "../../../manager/index.ts";
import { SwarmError, errnoOf, isSwarmError, unavailable } from "../../../proto/base/errors.ts";
import { Group } from "../../../proto/base/task-group.ts";
import { NodeCaService } from "../../../proto/gen/ca.ts";
import { DispatcherService } from "../../../proto/gen/dispatcher.ts";
import { RaftMembershipService, RaftService } from "../../../proto/gen/raft.ts";
import { tlsChannel } from "../../../proto/rpc/channel.ts";
import { type RouteConnection, RpcServer } from "../../../proto/rpc/server.ts";
import { TlsCallers } from "../../../proto/rpc/tls-caller.ts";
import { clientCredentials, serverCredentials } from "../../../proto/rpc/tls.ts";
import { joinHostPort, localListenerAddr, splitHostPort } from "../addresses/addresses.ts";
import type { NodeLock } from "../autolock/node-lock.ts";
import type { NodeAddresses } from "../addresses/config.ts";
import type { DaemonContext } from "../components.ts";
import { DashboardSwitch } from "../dashboard/dashboard-switch.ts";
import { acmeRequester } from "../outbound/acme-http.ts";
import { httpsRequester } from "../outbound/https-request.ts";
import { nonceExchanger } from "../outbound/nonces.ts";
import { webhookPoster } from "../outbound/post-webhook.ts";
import { registryOptions } from "../settings/registry-settings.ts";
import type { RemoteApi } from "../remote/api.ts";
import { ClusterPort } from "../remote/cluster-port.ts";

export interface ManagerServerOptions extends DaemonContext {
  readonly components: AgentComponents;
  readonly identity: NodeIdentity;
  readonly lock: NodeLock;
  readonly addresses: NodeAddresses;
  /** Undefined in a daemon that serves no API. */
  readonly api: RemoteApi | undefined;
}

/** Time for calls to finish when the listener closes. */
const CLOSE_GRACE_MS = 500;

/** Timeout for transferring leadership before closing. An election takes about as long. */
const LEADERSHIP_TRANSFER_MS = 2_000;

export class ManagerServer {
  readonly manager: GroupManager;
  /** Undefined in a daemon that serves no API. */
  readonly dashboard: DashboardSwitch | undefined;
  readonly #server: RpcServer;
  readonly #group: Group = new Group(new AbortController().signal);
  readonly #unsubscribe: () => void;

  private constructor(manager: GroupManager, listener: Listener) {
    this.manager = manager;
    this.dashboard = listener.dashboard();
    this.#server = listener.server;
    const unsubscribe = listener.identity.onChange(() => manager.identityChanged());
    this.#unsubscribe = () => {
      unsubscribe();
      listener.forget();
    };
  }

  /** Opens the listener for an open manager. Closes the manager on failure. */
  static async over(options: ManagerServerOptions, manager: GroupManager): Promise<ManagerServer> {
    const listener = createListener(options);
    try {
      listener.serve(manager);
      await listener.listen();
      return new ManagerServer(manager, listener);
    } catch (error) {
      listener.forget();
      await manager.close();
      throw error;
    }
  }

  /** Joins the Raft group of the given managers (host:port). They probe this node's listener first. */
  static async join(
    options: ManagerServerOptions,
    contacts: readonly string[],
    signal: AbortSignal,
  ): Promise<ManagerServer> {
    const managers = await loadManagers();
    const listener = createListener(options);
    const joining = unavailable("this manager is still joining; try again shortly");
    for (const service of [RaftService, RaftMembershipService, DispatcherService, NodeCaService])
      listener.server.reserve(service, joining);
    try {
      await listener.listen();
      const { clusterId, nodeId } = options.identity.info;
      const manager = await managers.join(
        managerOptions(options, () => options.identity),
        { nodeId, clusterId, managers: contacts },
        signal,
      );
      listener.serve(manager);
      return new ManagerServer(manager, listener);
    } catch (error) {
      listener.forget();
      await listener.server.close(0);
      throw error;
    }
  }

  /** Starts the manager. `onFailure` is called for a failure that is fatal to the daemon. */
  run(renewNodeKey: (signal: AbortSignal) => Promise<void>, onFailure: (error: unknown) => void): void {
    this.#group.spawn((signal) => this.manager.run(signal));
    this.#group.spawn((signal) => this.manager.followUnlockKey(renewNodeKey, signal));
    this.#group.spawn((signal) => this.manager.purgeOldRoots(renewNodeKey, signal));
    const { dashboard } = this;
    if (dashboard !== undefined) this.#group.spawn((signal) => dashboard.run(signal));
    this.#group.join().catch(onFailure);
  }

  /** Transfers leadership if possible, stops calls and loops, and closes the log. */
  async close(): Promise<void> {
    await this.manager.handOver(AbortSignal.timeout(LEADERSHIP_TRANSFER_MS));
    this.#group.stop();
    this.#unsubscribe();
    await this.#server.close(CLOSE_GRACE_MS);
    // Any failure was already reported through onFailure.
    await this.#group.join().catch(() => undefined);
    await this.manager.close();
  }
}

/** Loads the manager's code on demand. */
export async function loadManagers(): Promise<GroupManagers> {
  const { Manager } = await import("../../../manager/index.ts");
  return Manager;
}

/** `identity` is called for each connection, because the identity may not exist yet and gets renewed. */
export function managerOptions(
  options: Omit<ManagerServerOptions, "identity">,
  identity: () => NodeIdentity,
): GroupManagerOptions {
  const { addresses, clock, logger, random } = options;
  const environment = proxyEnvironment(options);
  return {
    stateDir: options.options.stateDir,
    lock: options.lock.disk,
    advertiseAddr: addresses.advertiseAddr,
    dial: (addr) => tlsChannel(addr, clientCredentials(identity().tls)),
    pingTunnel: (nodeId, ms) => options.components.nat.ping(nodeId, ms),
    exchangeNonce: nonceExchanger(clock),
    postWebhook: webhookPoster(clock, environment),
    acmeHttp: acmeRequester(clock, environment),
    redis: options.components.redis,
    repositories: options.components.repositories,
    imageExporter: options.components.images,
    audit: ({ user, ...entry }) => void options.audit.access({ kind: "local", user }, entry),
    auditChange: (change) => void options.audit.clusterChange(change),
    queryTag: (query, signal) => options.components.tagChecker.query(query, signal),
    verifyImage: (rights, query, signal) => options.components.restrictImages(rights).verify(query, signal),
    clock,
    random,
    logger: logger.child("manager"),
  };
}

function proxyEnvironment({
  logger,
  options,
}: Pick<ManagerServerOptions, "logger" | "options">): () => Promise<Environment> {
  return async () => (await registryOptions({ flags: options, environment: process.env }, logger)).environment;
}

/** Deletes the manager's state. Its log must be closed. */
export async function removeManagerState(stateDir: string): Promise<void> {
  await rm(join(stateDir, "manager"), { recursive: true, force: true });
}

interface Listener {
  readonly server: RpcServer;
  readonly identity: NodeIdentity;
  listen(): Promise<void>;
  /** Serves the manager to nodes and users. */
  serve(manager: GroupManager): void;
  /** Available after `serve`. */
  dashboard(): DashboardSwitch | undefined;
  /** Unsubscribes from certificate renewals, and disconnects users. */
  forget(): void;
}

function createListener({ addresses, api, clock, identity, logger, options, random }: ManagerServerOptions): Listener {
  const credentials = serverCredentials(() => identity.tls);
  const callers = new TlsCallers(() => identity.tls.caPem);
  const unsubscribe = identity.onChange(() => {
    credentials.reload();
    callers.closeUntrusted();
  });
  const server = new RpcServer({ logger: logger.child("rpc"), callerOf: callers.callerOf });
  let port: ClusterPort | undefined;
  let dashboard: DashboardSwitch | undefined;
  const route: RouteConnection = (socket, toNodes) => (port === undefined ? toNodes() : port.route(socket, toNodes));
  const serve = (manager: GroupManager): void => {
    manager.register(server);
    if (api === undefined) return;
    const proven = (peer: string): void => server.proven(peer);
    const hosts = ownHosts(addresses);
    const toDashboard = (socket: Socket): void => {
      if (dashboard?.current === undefined) socket.destroy();
      else dashboard.current.acceptRouter(socket);
    };
    port = new ClusterPort({ api, manager, proven, toDashboard, clock, hosts, logger: logger.child("users") });
    dashboard = new DashboardSwitch({
      route: manager.dashboardRoute,
      nodeId: manager.nodeId,
      flags: options.dashboard,
      ownHosts: hosts,
      directory: manager.users,
      users: port.admission,
      signIns: api.signIns,
      https: httpsRequester(clock, proxyEnvironment({ logger, options })),
      clock,
      random,
      logger: logger.child("dashboard"),
    });
  };
  const forget = (): void => {
    unsubscribe();
    port?.close();
  };
  const listen = async (): Promise<void> => {
    await server.listenTls(addresses.listenAddr, credentials, route).catch((error: unknown) => {
      throw withPortAdvice(error, addresses.listenAddr);
    });
    logger.info("listening for nodes", { addr: addresses.listenAddr });
  };
  return { server, identity, listen, serve, forget, dashboard: () => dashboard };
}

/** The names by which users may reach this manager. The loopback address is for forwarded ports. */
function ownHosts({ advertiseAddr, listenAddr }: NodeAddresses): readonly string[] {
  const hosts = [advertiseAddr, localListenerAddr(listenAddr)].map(
    (addr) => splitHostPort(addr, { flag: "address" }).host,
  );
  return [...hosts, hostname(), "localhost", "127.0.0.1"];
}

function withPortAdvice(error: unknown, listenAddr: string): unknown {
  if (!isSwarmError(error) || errnoOf(error.cause) !== "EADDRINUSE") return error;
  const { host, port } = splitHostPort(listenAddr, { flag: "--listen-addr" });
  return new SwarmError(
    "FailedPrecondition",
    `cannot listen on ${listenAddr}: another process, such as a Docker Swarm manager, uses the port (EADDRINUSE); stop it, ` +
      `or create or join the cluster with --listen-addr ${joinHostPort({ host, port: port + 1 })}`,
    { cause: error },
  );
}
