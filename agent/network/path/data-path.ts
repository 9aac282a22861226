// Describes this host's data path, which carries encapsulated traffic between nodes.

import { readFile } from "node:fs/promises";
import { type NetworkWorker, ethtool, rtnetlink, rtnetlinkRouting } from "../../../native/index.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { printCidr } from "../../../proto/base/ip.ts";
import type { DataPath } from "../../../proto/gen/objects.ts";
import { type PathEnds, PathMtuMeter, type PathMtuMeterOptions } from "./mtu-meter.ts";
import { PATH_MTU_MIN } from "./mtu-search.ts";
import { routesOf } from "../bridge/subnet.ts";
import { findUplink } from "./uplink.ts";

/** The host end of the veth to the ingress namespace. Its routes are the cluster's own networks. */
const OWN_DEVICE = "tsm0";

/** Translated traffic leaves the provider's network, where jumbo frames end. */
const TRANSLATED_MTU_MAX = 1_500;
/** The maximum number of peers whose path MTU is checked. */
const PEERS_MAX = 100;
/** The `ethtool -k` name for VXLAN segmentation offload. */
const TUNNEL_SEGMENTATION = "tx-udp_tnl-segmentation";

/** A node's addresses, without prefix lengths. */
export interface NodeAddress {
  /** The address that other nodes know it by. */
  readonly advertised: string;
  /** The address for encapsulated traffic. If empty, the advertised address is used. */
  readonly dataPathAddr: string;
  /** Lists the addresses that the host's connections to other hosts may come from. */
  readonly hostAddrs?: () => readonly string[];
}

export interface DataPathQuery extends NodeAddress {
  /** The data path addresses of the other nodes. */
  readonly peers: readonly string[];
}

export class DataPaths {
  readonly #worker: NetworkWorker;
  readonly #meter: PathMtuMeter;
  /** The lowest MTUs seen. They are kept because the kernel expires a learned path MTU after a few minutes. */
  #narrowest: { readonly device: number; readonly path: number } = { device: 0, path: 0 };

  constructor(options: PathMtuMeterOptions) {
    this.#worker = options.worker;
    this.#meter = new PathMtuMeter(options);
  }

  /** Stops measuring. */
  stop(): void {
    this.#meter.stop();
  }

  /**
   * The reported MTU is that of the uplink, lowered by any route MTU, learned path MTU or background measurement. It is
   * 0 if there is no uplink.
   */
  async describe(of: DataPathQuery): Promise<DataPath> {
    const addr = of.dataPathAddr === "" ? of.advertised : of.dataPathAddr;
    const { source, isTranslated, index } = await findUplink(this.#worker, addr);
    const [linkList = []] = await this.#worker.run([{ protocol: "route", messages: [rtnetlink.dumpLinks()] }]);
    const link = rtnetlink.linksOf(linkList).find((each) => each.index === index);
    const mtu = Math.min(link?.mtu ?? 0, isTranslated ? TRANSLATED_MTU_MAX : Infinity);
    const routes = routesOf(await readFile("/proc/thread-self/net/route", "utf8"), OWN_DEVICE);
    const subnets = routes.map(printCidr);
    return {
      addr: of.dataPathAddr,
      mtu: link === undefined ? 0 : await this.#mtu({ from: source, mtu, peers: of.peers.slice(0, PEERS_MAX) }),
      segmentsTunnels: link === undefined ? undefined : await segmentsTunnels(this.#worker, link.index),
      subnets: [...new Set(subnets)].sort(),
    };
  }

  async #mtu(ends: PathEnds): Promise<number> {
    const { mtu: device, peers } = ends;
    const before = this.#narrowest.device === device ? this.#narrowest.path : device;
    this.#narrowest = { device, path: Math.min(before, ...(await pathMtus(this.#worker, peers))) };
    return Math.min(this.#narrowest.path, this.#meter.follow(ends));
  }
}

/** Returns the MTUs that the kernel knows for the paths to other nodes. */
async function pathMtus(worker: NetworkWorker, peers: readonly string[]): Promise<readonly number[]> {
  const found: number[] = [];
  for (const peer of peers) {
    try {
      const [answer = []] = await worker.run([{ protocol: "route", messages: [rtnetlinkRouting.lookUpRoute(peer)] }]);
      found.push(...rtnetlinkRouting.mtusOf(answer).filter((mtu) => mtu >= PATH_MTU_MIN));
    } catch (error) {
      // The node is currently unreachable.
      if (!isSwarmError(error)) throw error;
    }
  }
  return found;
}

/** Returns undefined if the kernel does not report it. */
async function segmentsTunnels(worker: NetworkWorker, index: number): Promise<boolean | undefined> {
  try {
    const [known = []] = await worker.run([{ protocol: "generic", messages: [ethtool.getFamily()] }]);
    const family = ethtool.familyOf(known);
    if (family === undefined) return undefined;
    const messages = [ethtool.getFeatures({ family, index })];
    const [answer = []] = await worker.run([{ protocol: "generic", messages }]);
    return ethtool.activeFeatures(answer).has(TUNNEL_SEGMENTATION);
  } catch (error) {
    if (isSwarmError(error)) return undefined;
    throw error;
  }
}
