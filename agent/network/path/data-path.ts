// What this machine says of the path that encapsulated packets take to it.

import { readFile } from "node:fs/promises";
import { type NetworkWorker, ethtool, rtnetlink, rtnetlinkRouting } from "../../../native/index.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { printCidr } from "../../../proto/base/ip.ts";
import type { DataPath } from "../../../proto/gen/objects.ts";
import { type PathEnds, PathMeter, type PathMeterOptions } from "./path-meter.ts";
import { PATH_MTU_MIN } from "./path-search.ts";
import { routesOf } from "../bridge/subnet.ts";

const { INET, INET6 } = rtnetlink.AF;
/** The host's end of the veth into the ingress namespace: what it leads to are the cluster's own networks. */
const OWN_DEVICE = "tsm0";

/** Nodes whose path is asked for. */
const PEERS_MAX = 100;
/** As `ethtool -k` calls it: the device cuts VXLAN packets of many segments itself. */
const TUNNEL_SEGMENTATION = "tx-udp_tnl-segmentation";

/** Bare addresses of a node. */
export interface NodeAddress {
  /** That the other nodes know it by. */
  readonly advertised: string;
  /** That encapsulated packets are to take; empty: no other. */
  readonly dataPathAddr: string;
}

export interface DataPathQuestion extends NodeAddress {
  /** Bare addresses that other nodes take encapsulated packets at. */
  readonly peers: readonly string[];
}

export class DataPaths {
  readonly #worker: NetworkWorker;
  readonly #meter: PathMeter;
  /** MTUs; the kernel forgets what it learnt of a path after some minutes, and the path is as narrow as it was. */
  #narrowest: { readonly device: number; readonly path: number } = { device: 0, path: 0 };

  constructor(options: PathMeterOptions) {
    this.#worker = options.worker;
    this.#meter = new PathMeter(options);
  }

  /** Measures no more. */
  stop(): void {
    this.#meter.stop();
  }

  /**
   * The MTU is that of the device that has the address, or less where a route to another node says so or its path was found to be narrower,
   * by the kernel or by measuring, which goes on in the background. It is 0 where no device has the address: it is translated on the way.
   */
  async describe(of: DataPathQuestion): Promise<DataPath> {
    const addr = of.dataPathAddr === "" ? of.advertised : of.dataPathAddr;
    const [linkList = [], addressList = []] = await this.#worker.run([
      { protocol: "route", messages: [rtnetlink.dumpLinks()] },
      { protocol: "route", messages: [rtnetlink.dumpAddresses(addr.includes(":") ? INET6 : INET)] },
    ]);
    const holder = rtnetlink.addressesOf(addressList).find(({ address }) => address === addr);
    const link = rtnetlink.linksOf(linkList).find(({ index }) => index === holder?.index);
    const routes = routesOf(await readFile("/proc/thread-self/net/route", "utf8"), OWN_DEVICE);
    const subnets = routes.map(printCidr);
    return {
      addr: of.dataPathAddr,
      mtu: link === undefined ? 0 : await this.#mtu({ from: addr, mtu: link.mtu, peers: of.peers.slice(0, PEERS_MAX) }),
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

/** What the kernel knows of the paths to other nodes. */
async function pathMtus(worker: NetworkWorker, peers: readonly string[]): Promise<readonly number[]> {
  const found: number[] = [];
  for (const peer of peers) {
    try {
      const [answer = []] = await worker.run([{ protocol: "route", messages: [rtnetlinkRouting.lookUpRoute(peer)] }]);
      found.push(...rtnetlinkRouting.mtusOf(answer).filter((mtu) => mtu >= PATH_MTU_MIN));
    } catch (error) {
      // There is no way to that node now.
      if (!isSwarmError(error)) throw error;
    }
  }
  return found;
}

/** Undefined: this kernel does not say. */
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
