// The agent of a cluster member, with its networks and stats. It runs the tasks that it knows, and dials managers only
// after `connect`, so a locked manager keeps it through the unlock.

import { hostname } from "node:os";
import { freemem, totalmem } from "node:os";
import { join } from "node:path";
import {
  Agent,
  type AgentComponents,
  type AgentOptions,
  MinuteFile,
  NodeStats,
  receiveImage,
  serveWorkloads,
  rejoinHash,
  taskAccess,
} from "../../../agent/index.ts";
import { unavailable } from "../../../proto/base/errors.ts";
import { Group } from "../../../proto/base/task-group.ts";
import { ImageSourcesService } from "../../../proto/gen/blobs.ts";
import { NodeCaService } from "../../../proto/gen/ca.ts";
import { DispatcherService } from "../../../proto/gen/dispatcher.ts";
import type { PackageInfo } from "../../../proto/gen/maintenance.ts";
import { NetworksService } from "../../../proto/gen/networks.ts";
import { RoutersService } from "../../../proto/gen/routes.ts";
import { type RpcChannel, isConnected } from "../../../proto/rpc/channel.ts";
import { createClient } from "../../../proto/rpc/client.ts";
import { splitHostPort } from "../addresses/addresses.ts";
import type { DaemonContext } from "../components.ts";
import type { NodeAddresses } from "../addresses/config.ts";
import { hostAddrs } from "../addresses/own-addresses.ts";
import type { NodeLock } from "../autolock/node-lock.ts";
import type { Host } from "../maintenance/host.ts";
import { openHost } from "../maintenance/open.ts";
import type { RemoteApi } from "../remote/api.ts";
import { serveRelayed } from "../remote/relayed.ts";
import { runDoctor } from "../run-doctor.ts";
import { watchRouterHealth } from "../router-health.ts";

export interface NodeAgentOptions extends DaemonContext {
  readonly components: AgentComponents;
  readonly api: RemoteApi | undefined;
  readonly installed: PackageInfo | undefined;
  readonly lock: NodeLock;
  /** Called when a component fails and the daemon cannot continue. */
  readonly onFailure: (error: unknown) => void;
}

interface Member {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly addresses: NodeAddresses;
  /** host:port, used if the agent has stored no list. */
  readonly managers: readonly string[];
}

/** The parts that need the node's key. */
interface ClusterLink {
  readonly dial: (address: string) => RpcChannel;
  readonly onNode: NonNullable<AgentOptions["onNode"]>;
}

export class NodeAgent {
  readonly agent: Agent;
  readonly #options: NodeAgentOptions;
  readonly #stats: NodeStats;
  /** A daemon that only stops the containers has none. */
  readonly #host: Host | undefined;
  readonly #group: Group = new Group(new AbortController().signal);
  readonly #connected = Promise.withResolvers<undefined>();
  #link: ClusterLink | undefined;
  #isStarted = false;

  private constructor(options: NodeAgentOptions, { managers, nodeId }: Member, hash: string | undefined) {
    const { api, clock, components, logger, random } = options;
    this.#options = options;
    const dir = join(options.options.stateDir, "agent");
    this.#stats = new NodeStats({
      node: { id: nodeId, name: hostname() },
      file: new MinuteFile(dir),
      hasAdopted: () => components.executor.hasAdopted,
      sampler: components.sampler,
      endedRuns: components.endedRuns,
      redis: components.redis,
      clock,
      logger: logger.child("stats"),
    });
    this.#host = api && openHost(options);
    this.agent = new Agent({
      dir,
      managers,
      rejoinHash: hash,
      // freemem() is MemAvailable, which includes the page cache.
      memoryUsedPercent: () => Math.max(0, Math.floor(100 * (1 - freemem() / totalmem()))),
      mayDial: this.#connected.promise,
      dial: (address) => {
        if (this.#link === undefined) throw unavailable("this node is locked");
        const channel = this.#link.dial(address);
        return {
          client: createClient(DispatcherService, channel),
          networks: createClient(NetworksService, channel),
          routers: createClient(RoutersService, channel),
          images: createClient(ImageSourcesService, channel),
          ca: createClient(NodeCaService, channel),
          nextLeader: (term, signal) => nextLeader(channel, term, signal),
          isConnected: () => isConnected(channel),
          close: () => channel.close(),
        };
      },
      api: api && ((open, input, signal) => serveRelayed(api, { open, input }, signal)),
      doctor: (signal) => runDoctor(options.options, signal),
      workloads: () => serveWorkloads(components.engine),
      enter: taskAccess({ ...components, worker: components.bridge.worker, clock }),
      stats: (open, signal) => this.#stats.serve(open, signal),
      executor: components.executor,
      networks: components.clusterNetworks,
      router: components.router,
      images: {
        run: (client, signal) => components.peers.tracker.run(client, signal),
        receive: (open, signal) =>
          receiveImage({ store: components.images, peers: components.peers, clock }, open, signal),
      },
      volumes: components.volumeReporter,
      hostPaths: components.hostPathReporter,
      volumeJobs: components.volumeJobs,
      volumeLeases: components.volumeLeases.leader,
      reportHost: this.#host?.report,
      logins: components.logins,
      onRedis: (setting) => components.redis.use(setting),
      clock,
      random,
      logger: logger.child("agent"),
      onNode: (node, trust) => {
        this.#host?.take(node.hostOrder);
        this.#link?.onNode(node, trust);
      },
    });
  }

  /** Starts the cluster's networks from their saved state. */
  static async open(options: NodeAgentOptions, member: Member, signal: AbortSignal): Promise<NodeAgent> {
    const { clusterNetworks } = options.components;
    const { advertiseAddr, dataPathAddr, listenAddr } = member.addresses;
    await clusterNetworks.start(signal);
    const { host } = splitHostPort(advertiseAddr, { flag: "--advertise-addr" });
    const self = { nodeId: member.nodeId, advertised: host, dataPathAddr, listenAddr, hostAddrs };
    const { clusterId, nodeId } = member;
    await clusterNetworks.protectionFile.join({ clusterId, nodeId }, options.lock.protectionPaths);
    await clusterNetworks.join({ ...self, keyCopy: options.lock.tunnelKeyCopy }, signal);
    return new NodeAgent(
      options,
      member,
      await rejoinHash({ ...options, dir: join(options.options.stateDir, "node") }),
    );
  }

  /** Adopts and runs the known tasks. Later calls do nothing. */
  start(): void {
    if (this.#isStarted) return;
    this.#isStarted = true;
    this.#group.spawn((signal) => this.agent.run(signal));
    this.#group.spawn((signal) => this.#stats.run(signal));
    this.#group.spawn((signal) => watchRouterHealth(this.#options, this.agent, signal));
    this.#group.spawn(async (signal) => this.#host?.run(signal));
    this.#group.join().catch((error: unknown) => this.#options.onFailure(error));
  }

  connect(link: ClusterLink): void {
    this.#link = link;
    this.#connected.resolve(undefined);
    this.start();
  }

  /** Containers keep running. */
  async close(): Promise<void> {
    this.#group.stop();
    // Any failure was already reported through onFailure.
    await this.#group.join().catch(() => undefined);
  }
}

async function nextLeader(channel: RpcChannel, term: number, signal: AbortSignal): Promise<string> {
  const { LeadershipService } = await import("../../../proto/gen/leadership.ts");
  for await (const { leaderAddr } of createClient(LeadershipService, channel).nextLeader({ term }, { signal }))
    return leaderAddr;
  throw unavailable("the manager named no leader");
}
