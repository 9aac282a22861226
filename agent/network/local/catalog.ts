// Creates, finds and removes local networks, stores them on disk and keeps their kernel state repaired.

import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, exhausted, invalid, isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import { because } from "../../../proto/base/reason.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { NetworkEntry } from "../../../proto/gen/networks.ts";
import { type AddressPool, IpamConfig } from "../../../proto/gen/specs.ts";
import { withIpamDefaults } from "../../../proto/model/network/ipam.ts";
import { MTU_OPTION } from "../../../proto/model/network/driver.ts";
import { isIpv6Enabled } from "../bridge/host-v6.ts";
import type { DefaultBridge } from "../bridge/default-bridge.ts";
import { allocateSubnets } from "./ipam.ts";
import { Bridges } from "./bridges.ts";
import { isOwnInterface } from "../host/forward-rules.ts";
import type { Firewall } from "./firewall.ts";
import type { Members } from "./members.ts";
import {
  BRIDGE,
  HOST,
  type LocalNetwork,
  NONE,
  type LocalNetworkRequest,
  OPTION,
  bridgeOf,
  entryOf,
  isPredefined,
} from "./network.ts";
import { Records } from "./records.ts";
import { checkNetwork } from "./validate.ts";
import type { Veths } from "./veths.ts";

export interface CatalogOptions {
  readonly dir: string;
  readonly pools: readonly AddressPool[];
  readonly bridge: DefaultBridge;
  readonly firewall: Firewall;
  readonly veths: Veths;
  readonly members: Members;
  /** Returns the cluster networks that this node knows. */
  readonly others: () => Iterable<NetworkEntry>;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

const NETWORKS_MAX = 256;

export class Catalog {
  readonly #options: CatalogOptions;
  readonly #records: Records<LocalNetwork>;
  readonly #bridges: Bridges;
  readonly #networks = new Map<string, LocalNetwork>();
  /** Serializes changes. */
  readonly #turn = new Semaphore(1);
  #hasStaleRules = false;

  constructor(options: CatalogOptions) {
    this.#options = options;
    this.#records = new Records(options);
    this.#bridges = new Bridges(options.bridge.worker);
  }

  load(): void {
    for (const network of this.#records.read()) this.#networks.set(network.id, network);
  }

  /** The default bridge must already be started. */
  async start(signal: AbortSignal): Promise<void> {
    const { bridge, clock, firewall } = this.#options;
    const { name, subnet, gateway } = bridge.describe();
    const options = {
      "com.docker.network.bridge.default_bridge": "true",
      [OPTION.device]: name,
      [OPTION.icc]: "true",
      [OPTION.masquerade]: "true",
      [OPTION.hostIp]: "0.0.0.0",
      [MTU_OPTION]: "1500",
    };
    const first = {
      ...BRIDGE,
      spec: { ...BRIDGE.spec, options },
      ipam: [withIpamDefaults(IpamConfig.create({ subnet, gateway }))],
    };
    for (const each of [first, HOST, NONE]) this.#networks.set(each.id, { ...each, createdAtMs: clock.now() });
    await firewall.write(this.custom());
    await this.repair(signal);
  }

  list(): readonly LocalNetwork[] {
    return [...this.#networks.values()];
  }

  /** Returns the user-defined networks. */
  custom(): readonly NetworkEntry[] {
    return this.list()
      .filter((network) => !isPredefined(network))
      .map(entryOf);
  }

  /** Looks up a network by ID or name. */
  get(ref: string): LocalNetwork | undefined {
    return this.#networks.get(ref) ?? this.list().find(({ spec }) => spec.name === ref);
  }

  /**
   * Call this after searching the cluster, so that a cluster network named "db" wins over a local ID with that prefix.
   */
  byPrefix(ref: string): LocalNetwork {
    const [found, ...more] = this.list().filter(({ id }) => ref !== "" && id.startsWith(ref));
    if (found === undefined)
      throw new SwarmError("NotFound", `network ${ref} not found`, { reason: because("no-such-network") });
    if (more.length === 0) return found;
    throw invalid(`network ${ref} is ambiguous (${more.length + 1} matches found based on ID prefix)`);
  }

  create(request: LocalNetworkRequest, signal: AbortSignal): Promise<LocalNetwork> {
    return this.#turn.run(async () => {
      const network = await this.#plan(request);
      const entry = entryOf(network);
      await this.#records.writeSynced(network);
      try {
        await this.#options.firewall.write([...this.custom(), entry]);
        await this.#bridges.make(entry);
        await this.#bridges.passHostFirewall([entry]);
      } catch (error) {
        this.#records.remove(network.id);
        await this.#unmake(network);
        throw error;
      }
      this.#networks.set(network.id, network);
      if (!isOwnInterface(bridgeOf(entry))) await this.#options.bridge.guardBridges(signal);
      return network;
    }, signal);
  }

  /** Throws PermissionDenied while a running container is attached. */
  remove(id: string, signal: AbortSignal): Promise<void> {
    return this.#turn.run(async () => {
      const network = this.byPrefix(id);
      const { name } = network.spec;
      if (isPredefined(network))
        throw new SwarmError("PermissionDenied", `${name} is a pre-defined network and cannot be removed`);
      const users = this.#options.members
        .on(id)
        .map((each) => `name:"${each.names[0] ?? ""}" id:"${each.id.slice(0, 12)}"`);
      if (users.length > 0)
        throw new SwarmError(
          "PermissionDenied",
          `error while removing network: network ${name} has active endpoints (${users.join(", ")})`,
        );
      this.#networks.delete(id);
      try {
        await this.#unmake(network);
        this.#records.remove(id);
      } catch (error) {
        this.#networks.set(id, network);
        throw error;
      }
    }, signal);
  }

  /** Recreates anything lost in a reboot or removed externally. */
  repair(signal: AbortSignal): Promise<void> {
    const { firewall, logger, members, veths } = this.#options;
    return this.#turn.run(async () => {
      const networks = this.custom();
      if (this.#hasStaleRules) await firewall.write(networks);
      this.#hasStaleRules = false;
      if (!(await firewall.isIntact())) {
        logger.warn("nftables rules of local networks were modified externally; restoring them");
        await firewall.write(networks);
      }
      for (const network of await this.#bridges.broken(networks))
        await this.#bridges.make(network).catch((error: unknown) => {
          if (!isSwarmError(error)) throw error;
          logger.error("failed to create the bridge for a network", { network: network.name, error: errorText(error) });
        });
      await veths.repair(await this.#bridges.links(), members.all());
      await this.#bridges.passHostFirewall(networks);
    }, signal);
  }

  async #plan(request: LocalNetworkRequest): Promise<LocalNetwork> {
    const { clock, others, pools, random } = this.#options;
    const { spec } = request;
    checkNetwork(request);
    const known = [...this.list().map(entryOf), ...others()];
    if (known.some(({ name }) => name === spec.name))
      throw new SwarmError("AlreadyExists", `network with name ${spec.name} already exists`);
    if (this.custom().length >= NETWORKS_MAX)
      throw exhausted(`a host can have at most ${NETWORKS_MAX} networks: remove some with \`network prune\``);
    if (spec.ipv6 && !(await isIpv6Enabled()))
      throw invalid("IPv6 is disabled on this host: create the network without it");
    const device = spec.options[OPTION.device];
    if (device !== undefined && (await this.#bridges.links()).some(({ name }) => name === device))
      throw new SwarmError(
        "AlreadyExists",
        `interface ${device} already exists on this host: choose another bridge name`,
      );
    const used = known.flatMap(({ name, subnets }) =>
      subnets.map((subnet) => ({ subnet, by: `network ${name}`, isWide: false })),
    );
    const ipam = allocateSubnets(spec, [...used, ...(await this.#bridges.routed())], pools);
    return { ...request, id: Buffer.from(random.bytes(32)).toString("hex"), createdAtMs: clock.now(), ipam };
  }

  /**
   * The network's rules are now inert and are removed at the next check, so removing many networks rewrites the table
   * once.
   */
  async #unmake(network: LocalNetwork): Promise<void> {
    await this.#bridges.remove(entryOf(network));
    this.#hasStaleRules = true;
  }
}
