// The routing mesh. A service's published port accepts connections on every node, wherever its tasks run, and tasks see
// the real client address. plan.ts computes the desired state from the network table and kernel.ts applies
// it.

import { existsSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { NO_EGRESS_HOOK, type NetworkWorker, lacksEgressHook } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { preconditionError, unavailable } from "../../../proto/base/errors.ts";
import { stripPrefixLength } from "../../../proto/base/ip.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { PortConfig, PortConfig_Protocol } from "../../../proto/gen/specs.ts";
import type { ReservedPort } from "../../../proto/model/network/reserved-ports.ts";
import { HostFirewall } from "../bridge/host-firewall.ts";
import { LoopbackRelay } from "../bridge/loopback-relay.ts";
import { type PortCounters, countedPort } from "../counters/port-counters.ts";
import { MeshChangeFilter } from "./change-filter.ts";
import { DataPathFilter } from "./data-path-filter.ts";
import { MeshKernel } from "./kernel.ts";
import { MESH } from "./constants.ts";
import { type MeshPlan, type MeshPort, isMeshPort, pairOf, planMesh, portKey, withoutV6 } from "./plan.ts";
import {
  type NetworkComponent,
  type NetworkTable,
  type TableChanges,
  type Tunnel,
  type NetworkSandbox,
  isInternalOnly,
} from "../component.ts";
import type { LocalDataPath } from "../path/source-address.ts";
import { type PortConflicts, blocksRemoteClients, findPortConflicts, withoutPortConflicts } from "./port-conflicts.ts";
import type { PortGate } from "../gate/port-gate.ts";
import { PortClaims } from "../bridge/port-claims.ts";
import type { SharedPorts } from "../bridge/shared-ports.ts";
import { NO_SCTP, supportsSctpNat } from "../bridge/sctp.ts";

export interface MeshOptions {
  readonly worker: NetworkWorker;
  /** Where the ingress namespace is pinned. Private to this daemon and cleared by a reboot. */
  readonly dir: string;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly nodeId: string;
  readonly dataPath: LocalDataPath;
  /** Ports reserved for the cluster on this node. */
  readonly ownPorts: readonly Pick<ReservedPort, "port" | "protocol" | "yields">[];
  /** If absent, traffic is not counted. */
  readonly counters?: PortCounters;
  readonly gate?: PortGate;
  readonly shared?: SharedPorts;
  /** The default bridge. Defaults to tsswarm0. */
  readonly bridge?: string;
}

const PROTOCOLS = {
  tcp: PortConfig_Protocol.TCP,
  udp: PortConfig_Protocol.UDP,
  sctp: PortConfig_Protocol.SCTP,
} as const;
/** The owner name under which published ports are claimed. */
const OWNER = "the mesh";
/** The comment that identifies our rules in the host's chains. */
const MARK = "tsswarm: published ports";

export class Mesh implements NetworkComponent {
  readonly name: string = "mesh";
  readonly #options: MeshOptions;
  readonly #kernel: MeshKernel;
  readonly #filter: DataPathFilter;
  readonly #firewall: HostFirewall;
  readonly #relay: LoopbackRelay;
  readonly #hasV6: boolean = existsSync("/proc/sys/net/ipv6");
  readonly #claims: PortClaims;
  readonly #claimed: Map<string, PortConfig> = new Map();
  /** Claimed ports that a host process has bound. */
  readonly #taken: Map<string, MeshPort> = new Map();
  #guarded: readonly PortConfig[] = [];
  #programs: PortConflicts = new Map();
  /** The task ID of each attached container. */
  readonly #tasks: Map<string, string> = new Map();
  readonly #concern = new MeshChangeFilter();
  /** Set while the last change has not been fully applied. */
  #isBehind = true;
  /** Whether the kernel may still have a mesh that a previous daemon built. */
  #mayBeInherited = true;
  #warnedOfSctp = false;
  /**
   * If set, the mesh is never built, and only the tasks that need it fail. A component that kept failing would keep the
   * node from ever acknowledging a table.
   */
  #lacksEgressHook = false;

  constructor(options: MeshOptions) {
    const { worker, dataPath, dir, bridge = "tsswarm0" } = options;
    this.#options = options;
    this.#kernel = new MeshKernel({ worker, dataPath, dir, bridge });
    this.#filter = new DataPathFilter({ worker, bridge, dataPathAddr: dataPath.addr, dataPathPort: dataPath.port });
    this.#firewall = new HostFirewall({ worker, bridge: MESH.hostDevice, mark: MARK });
    this.#relay = new LoopbackRelay(options);
    this.#claims = new PortClaims({ worker });
  }

  /** Tasks that a previous daemon attached stay attached. */
  async start(table: NetworkTable, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    this.#lacksEgressHook = await lacksEgressHook(this.#options.worker);
    if (this.#lacksEgressHook) this.#options.logger.warn(NO_EGRESS_HOOK);
    await this.#follow(this.#plan(table), table);
  }

  async attach(wiring: NetworkSandbox, table: NetworkTable, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const ingress = wiring.attachments.find(({ network }) => network.ingress);
    if (ingress === undefined) return;
    if (this.#lacksEgressHook) throw preconditionError(NO_EGRESS_HOOK);
    const plan = this.#plan(table);
    if (plan === undefined)
      throw unavailable("this node has no address on the ingress network yet; the task will be retried");
    if (!this.#kernel.isBuilt) await this.#follow(plan, table);
    const address = pairOf(ingress.addresses.map(stripPrefixLength));
    if (address === undefined)
      throw preconditionError(`task ${wiring.taskId} has no IPv4 address in the ingress network`);
    this.#tasks.set(wiring.containerId, wiring.taskId);
    await this.#kernel.plug({
      name: vethName(wiring.taskId),
      pid: wiring.pid,
      interfaceName: ingress.interfaceName ?? MESH.taskDevice,
      address: this.#hasV6 ? address : { v4: address.v4 },
      enclosed: isInternalOnly(wiring.attachments.map(({ network }) => network)),
    });
  }

  restoreRoutes(wiring: NetworkSandbox, table: NetworkTable, signal: AbortSignal): Promise<void> {
    return this.attach(wiring, table, signal);
  }

  async detach(containerId: string, _signal: AbortSignal): Promise<void> {
    const taskId = this.#tasks.get(containerId);
    this.#tasks.delete(containerId);
    if (taskId !== undefined) await this.#kernel.unplug(vethName(taskId));
  }

  async apply(table: NetworkTable, changes: TableChanges, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if (!this.#concern.has(table, changes) && !this.#isBehind) return;
    this.#isBehind = true;
    await this.#follow(this.#plan(table), table);
    this.#isBehind = false;
  }

  async repair(table: NetworkTable, signal: AbortSignal): Promise<readonly string[]> {
    signal.throwIfAborted();
    const plan = this.#plan(table);
    if (plan === undefined || !this.#kernel.isBuilt) {
      await this.#follow(plan, table);
      return [];
    }
    const before = this.#programs;
    await this.#claimAgain();
    await this.#options.gate?.check();
    const routed = this.#withoutConflicts(plan);
    if (!isDeepStrictEqual(before, this.#programs)) await this.#kernel.follow(routed);
    const found = await this.#kernel.repair(routed, { keepsUnknown: table.isFromDisk === true });
    if (found.length > 0) await this.#options.counters?.repair();
    if ((await this.#firewall.pass()) > 0) found.push("the accept rules in the host's firewall");
    await this.#relay.serve(this.#exclusive(routed.ports));
    return found;
  }

  followShared(table: NetworkTable): Promise<void> {
    return this.#follow(this.#plan(table), table);
  }

  tunnel(): Tunnel | undefined {
    return this.#kernel.tunnel();
  }

  programPorts(): readonly string[] {
    return [...this.#taken.values()]
      .filter((port) => blocksRemoteClients(this.#programs.get(portKey(port))))
      .map(({ port, protocol }) => `${port}/${protocol}`);
  }

  /** Without `remove`, published ports keep working while the daemon is down, except on [::1]. */
  async stop({ remove }: { readonly remove: boolean }, _signal: AbortSignal): Promise<void> {
    await this.#relay.close();
    await this.#claims.releaseAll();
    this.#claimed.clear();
    this.#taken.clear();
    this.#tasks.clear();
    if (!remove) return;
    await this.#options.counters?.count("ingress", []);
    await this.#firewall.withdraw();
    await this.#kernel.remove();
    await this.#options.gate?.guard("ingress", []);
  }

  #plan(table: NetworkTable): MeshPlan | undefined {
    if (this.#lacksEgressHook) return undefined;
    const plan = planMesh(table, this.#options.nodeId);
    return plan === undefined ? undefined : this.#possible(this.#hasV6 ? plan : withoutV6(plan));
  }

  /** Excludes the ports that host processes have bound, the shared ones that Docker serves, and withheld ones. */
  #withoutConflicts(plan: MeshPlan): MeshPlan {
    const { gate, shared } = this.#options;
    const ports = (shared?.without(plan.ports, "docker") ?? plan.ports).filter(
      (port) => gate?.withholds("ingress", port) !== true,
    );
    return { ...plan, ports: withoutPortConflicts(ports, this.#programs) };
  }

  /** The ports that this daemon may bind. */
  #exclusive(ports: readonly MeshPort[]): readonly MeshPort[] {
    return this.#options.shared?.without(ports) ?? ports;
  }

  /** Excludes ports that the cluster needs for itself, and ports that this kernel cannot DNAT (logged once). */
  #possible(whole: MeshPlan): MeshPlan {
    const own = new Set(this.#options.ownPorts.filter(({ yields }) => yields !== true).map(portKey));
    const plan = { ...whole, ports: whole.ports.filter((port) => !own.has(portKey(port))) };
    const sctp = plan.ports.filter(({ protocol }) => protocol === "sctp");
    if (sctp.length === 0 || supportsSctpNat()) return plan;
    if (!this.#warnedOfSctp)
      this.#options.logger.warn(NO_SCTP, { ports: sctp.map(({ port }) => `${port}/sctp`).join(", ") });
    this.#warnedOfSctp = true;
    return { ...plan, ports: plan.ports.filter(({ protocol }) => protocol !== "sctp") };
  }

  async #follow(plan: MeshPlan | undefined, table: NetworkTable): Promise<void> {
    await this.#options.counters?.count(
      "ingress",
      [...(plan === undefined ? [] : table.services.values())].flatMap(({ id, name, ports }) =>
        ports.filter(isMeshPort).map((port) => countedPort(port, { serviceId: id, serviceName: name })),
      ),
    );
    if (plan === undefined) {
      const unbuilt = this.#lacksEgressHook ? planMesh(table, this.#options.nodeId) : undefined;
      if (unbuilt !== undefined || table.isFromDisk !== true) await this.#remove();
      if (unbuilt !== undefined) await this.#filter.follow(unbuilt);
      return;
    }
    const wasBuilt = this.#kernel.isBuilt;
    // A port that is going away stays guarded until its rules are gone.
    const ports = meshPortsOf(table);
    await this.#options.gate?.guard("ingress", [...this.#guarded, ...ports]);
    await this.#claim(this.#exclusive(plan.ports));
    const routed = this.#withoutConflicts(plan);
    await this.#kernel.follow(routed);
    this.#guarded = ports;
    await this.#options.gate?.guard("ingress", ports);
    if (!wasBuilt) await this.#firewall.pass();
    await this.#relay.serve(this.#exclusive(routed.ports));
  }

  async #remove(): Promise<void> {
    if (!this.#kernel.isBuilt && !this.#mayBeInherited) return;
    await this.#claim([]);
    await this.#relay.close();
    await this.#firewall.withdraw();
    await this.#kernel.remove();
    this.#mayBeInherited = false;
  }

  /**
   * Binds the ports so that other processes fail to. A process that already has a port keeps it, which is logged once.
   */
  async #claim(ports: readonly MeshPort[]): Promise<void> {
    const wanted = new Map(ports.map((port) => [portKey(port), port]));
    for (const [key, port] of this.#claimed) {
      if (wanted.has(key)) continue;
      this.#claimed.delete(key);
      this.#taken.delete(key);
      await this.#claims.release(port, OWNER);
    }
    for (const [key, requested] of wanted) {
      if (this.#claimed.has(key)) continue;
      const { protocol, port } = requested;
      const config = PortConfig.fromPartial({ publishedPort: port, protocol: PROTOCOLS[protocol] });
      this.#claimed.set(key, config);
      const reason = await this.#claims.keep(config, OWNER);
      if (reason === undefined) continue;
      this.#taken.set(key, requested);
      this.#options.logger.warn(
        "published port is already in use by a process on this node, so its traffic is not routed to tasks",
        {
          port: `${port}/${protocol}`,
          reason,
        },
      );
    }
    await this.#readPrograms();
  }

  /** Claims the ports that host processes have released. */
  async #claimAgain(): Promise<void> {
    for (const key of [...this.#taken.keys()]) {
      const config = this.#claimed.get(key);
      if (config === undefined) continue;
      await this.#claims.release(config, OWNER);
      if ((await this.#claims.keep(config, OWNER)) === undefined) this.#taken.delete(key);
    }
    await this.#readPrograms();
  }

  async #readPrograms(): Promise<void> {
    const taken = [...this.#taken.values()];
    this.#programs = taken.length === 0 ? new Map() : await findPortConflicts(this.#options.worker, taken);
  }
}

/** Includes the ports that only tasks of earlier versions have. A service's own entry takes precedence. */
function meshPortsOf({ endpoints, services }: NetworkTable): readonly PortConfig[] {
  const ports = new Map<number, PortConfig>();
  for (const owner of [...endpoints.values().map(({ routes }) => routes), ...services.values()])
    for (const port of owner?.ports ?? [])
      if (isMeshPort(port)) ports.set(port.publishedPort * 4 + port.protocol, port);
  return [...ports.values()];
}

/** Interface names are limited to 15 characters. Task IDs are random, so a prefix is unique enough. */
function vethName(taskId: string): string {
  return `${MESH.veth}${taskId}`.slice(0, 15);
}
