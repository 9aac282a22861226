// Reports a node's network diagnostics: its data path to the managers, and also its repairs to `network doctor`.

import { errorText, unavailable } from "../../../proto/base/errors.ts";
import { parseAddress } from "../../../proto/base/ip.ts";
import type { Semaphore } from "../../../proto/base/semaphore.ts";
import type { NodeEntry } from "../../../proto/gen/networks.ts";
import type { DataPath } from "../../../proto/gen/objects.ts";
import { isDirect } from "../../../proto/model/network/driver.ts";
import type { NetworkComponent, NetworkTable, Tunnel } from "../component.ts";
import { TUNNEL_DEVICE, type TunnelAccess } from "../tunnel/access.ts";
import { DataPaths, type NodeAddress } from "./data-path.ts";
import type { PathMtuMeterOptions } from "./mtu-meter.ts";
import { type ProbeNodeInfo, Prober } from "./prober.ts";
import { TunnelWatch } from "./tunnel-watch.ts";

/** The delay between learning of nodes and measuring their paths, so that new nodes are batched. */
const MEASURE_MS = 1_000;
/** How many recent repairs are kept for display. */
const LAST_REPAIRS_MAX = 5;

export interface DiagnosedNode {
  /** Undefined outside a cluster. */
  readonly id: string | undefined;
  readonly address: NodeAddress;
  /** Undefined until this node appears in the table. */
  readonly self: NodeEntry | undefined;
  readonly table: NetworkTable;
  readonly components: readonly NetworkComponent[];
}

export interface NetworkDiagnosticsOptions extends PathMtuMeterOptions {
  readonly node: () => DiagnosedNode;
  /** Held while the node's networks change. */
  readonly lock: Semaphore;
  readonly tunnel?: TunnelAccess | undefined;
}

export class NetworkDiagnostics {
  readonly prober: Prober;
  readonly watch: TunnelWatch;
  readonly #options: NetworkDiagnosticsOptions;
  readonly #paths: DataPaths;
  /** Undefined if no measurement is scheduled. */
  #stopMeasuring: (() => void) | undefined;
  #repairs = 0;
  readonly #lastRepairs: string[] = [];

  constructor(options: NetworkDiagnosticsOptions) {
    this.#options = options;
    this.#paths = new DataPaths(options);
    this.prober = new Prober({ ...options, info: (signal) => this.#probeInfo(signal) });
    this.watch = new TunnelWatch({
      ...options,
      view: () => {
        const { components, id, table } = options.node();
        const tunnel = tunnelOf(components);
        return id === undefined || tunnel === undefined ? undefined : { nodeId: id, nodes: table.nodes, tunnel };
      },
    });
  }

  async dataPath(): Promise<DataPath | undefined> {
    const { address, id, self, table } = this.#options.node();
    if (id === undefined) return undefined;
    // A node behind NAT measures its own paths, because probes to it would end at its router.
    const peers = [...table.nodes.values()]
      .filter((node) => node.id !== id && node.tunnel?.behindNat !== true)
      .map((node) => node.dataPathAddr);
    const isValid = (addr: string): boolean => parseAddress(addr) !== undefined;
    // Other nodes use the address that the leader sees, which can be translated or belong to another interface.
    const advertised = self !== undefined && isValid(self.dataPathAddr) ? self.dataPathAddr : address.advertised;
    return this.#paths.describe({ ...address, advertised, peers: peers.filter(isValid) });
  }

  noteRepairs(found: readonly string[]): void {
    this.#repairs += found.length;
    this.#lastRepairs.push(...found);
    this.#lastRepairs.splice(0, this.#lastRepairs.length - LAST_REPAIRS_MAX);
  }

  stop(): void {
    this.#stopMeasuring?.();
    this.#stopMeasuring = undefined;
    this.#paths.stop();
    this.watch.stop();
  }

  measureSoon(): void {
    this.#stopMeasuring ??= this.#options.clock.after(MEASURE_MS, () => {
      this.#stopMeasuring = undefined;
      this.watch.start();
      this.dataPath().catch((error: unknown) =>
        this.#options.logger.warn("failed to measure the paths to other nodes", { error: errorText(error) }),
      );
    });
  }

  /** Waits for a change in progress, because a tunnel that is being rebuilt looks like a missing one. */
  async #probeInfo(signal: AbortSignal): Promise<ProbeNodeInfo> {
    const path = await this.dataPath();
    return this.#options.lock.run(() => Promise.resolve(this.#describe(path)), signal);
  }

  #describe(path: DataPath | undefined): ProbeNodeInfo {
    const { components, self, table } = this.#options.node();
    if (self === undefined || path === undefined)
      throw unavailable("this node has not received the network table yet; try again in a moment");
    const tunnel = tunnelOf(components);
    const overlays = [...table.networks.values()].filter((each) => each.vni > 0 && !isDirect(each));
    const ready = {
      addr: self.dataPathAddr,
      tunnelAddr: tunnel?.address ?? "",
      deviceMtu: path.mtu,
      tunnelMtu: tunnel?.mtu ?? 0,
      networkMtu: Math.max(0, ...overlays.map(({ mtu }) => mtu)),
      segmentsTunnels: path.segmentsTunnels,
      repairs: this.#repairs,
      lastRepairs: [...this.#lastRepairs],
      dataPathPort: self.dataPathPort,
      ingressEncrypted: overlays.some(({ encrypted, ingress }) => ingress && encrypted),
    };
    return { ready, tunnel, wireguard: this.#wireguard(self) };
  }

  #wireguard(self: NodeEntry): ProbeNodeInfo["wireguard"] {
    const { clock, tunnel } = this.#options;
    const address = tunnel?.address();
    if (tunnel === undefined || address === undefined) return undefined;
    return {
      at: { address, device: TUNNEL_DEVICE, path: tunnel.path },
      mtu: self.tunnel?.mtu ?? 0,
      peers: async (signal) =>
        [...(await tunnel.peers(signal))].map(([nodeId, { allowedIps, lastHandshakeAtMs }]) => ({
          nodeId,
          handshakeAgeMs:
            lastHandshakeAtMs === 0 ? undefined : Math.max(0, Math.round(clock.now() - lastHandshakeAtMs)),
          relayed: allowedIps.length === 0,
        })),
    };
  }
}

function tunnelOf(components: readonly NetworkComponent[]): Tunnel | undefined {
  return components.map((part) => part.tunnel?.()).find((each) => each !== undefined);
}
