// The WireGuard device and its namespace. The device's UDP socket is in the host's namespace, and the device is the only
// interface of its own, so nothing in there can leave unencrypted. Each method reaches the desired state from any
// starting state. Callers must serialize calls.

import { existsSync } from "node:fs";
import {
  type NetworkWorker,
  type PeerState,
  type Wireguard,
  WireguardGo,
  findWireguardGo,
  kernelWireguard,
  rtnetlink,
  rtnetlinkRouting,
  stopWireguardGo,
  wireguardGoDir,
} from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, hasErrno, preconditionError } from "../../../proto/base/errors.ts";
import { NamespaceClient } from "../mesh/namespace-client.ts";
import { TUNNEL_DEVICE } from "./access.ts";
import type { KeyPair } from "./keys.ts";
import { type DevicePeers, devicePeers, handshakeSteps, peerChanges } from "./peer-changes.ts";
import type { TunnelPeer } from "./peers.ts";

const LOOPBACK_INDEX = 1;
const NO_WIREGUARD =
  "the kernel has no WireGuard; run modprobe wireguard and restart the daemon, or install wireguard-go";

export interface TunnelDeviceOptions {
  readonly worker: NetworkWorker;
  readonly clock: Clock;
  readonly runDir: string;
  /** Where the namespace is pinned. */
  readonly path: string;
}

export interface TunnelPlan {
  readonly address: string;
  readonly port: number;
  /** In bytes. */
  readonly mtu: number;
  /** Whether packets are forwarded between peers. */
  readonly isRelay: boolean;
  readonly key: KeyPair;
  /** Returns the desired peers, given those that the device has. */
  readonly peers: (actual: readonly PeerState[]) => readonly TunnelPeer[];
}

export class TunnelDevice {
  readonly #options: TunnelDeviceOptions;
  readonly #space: NamespaceClient;
  /** Looked up once, because each failed lookup makes the kernel run modprobe. */
  #kernel: { readonly wireguard: Wireguard | undefined } | undefined;
  /** Set while the device is configured. */
  #wireguard: Wireguard | undefined;
  #peers: DevicePeers = new Map();

  constructor(options: TunnelDeviceOptions) {
    this.#options = options;
    this.#space = new NamespaceClient(options);
  }

  /** Returns the implementation that a new device would use. */
  async find(): Promise<Wireguard | undefined> {
    const link = { ...this.#options, name: TUNNEL_DEVICE };
    this.#kernel ??= { wireguard: await kernelWireguard(link.worker, link) };
    if (this.#kernel.wireguard !== undefined) return this.#kernel.wireguard;
    const program = findWireguardGo();
    return program === undefined ? undefined : new WireguardGo({ ...link, program, dir: wireguardGoDir(link.runDir) });
  }

  /** Returns a description of each difference from the plan. */
  async follow(plan: TunnelPlan, signal: AbortSignal): Promise<readonly string[]> {
    const wireguard = this.#wireguard ?? (await this.find());
    if (wireguard === undefined) throw preconditionError(NO_WIREGUARD);
    await this.#space.open();
    const link = await this.#link();
    // wireguard-go cannot change its MTU.
    const isNew = link?.kind !== wireguard.kind || link.mtu !== plan.mtu;
    if (isNew) await this.remove(signal);
    const settings = await this.#space.set("ingress", settingsOf(plan));
    if (isNew) await wireguard.create(plan.mtu, signal);
    const found = [...settings, ...(await this.#route(plan)), ...(await this.#configure(wireguard, plan, signal))];
    this.#wireguard = wireguard;
    return isNew ? ["the WireGuard device"] : found;
  }

  /** Keyed by node ID. */
  async peers(signal: AbortSignal): Promise<ReadonlyMap<string, PeerState>> {
    const { peers = [] } = (await this.#wireguard?.read(signal)) ?? {};
    return new Map(
      peers.flatMap((state) => {
        const peer = this.#peers.get(state.publicKey);
        return peer?.isActive === true ? [[peer.nodeId, state] as const] : [];
      }),
    );
  }

  /** Keeps the namespace, because the encrypted networks' VXLAN devices would be deleted with it. */
  async remove(signal: AbortSignal): Promise<void> {
    const { clock, path, runDir } = this.#options;
    const dir = wireguardGoDir(runDir);
    this.#wireguard = undefined;
    this.#peers = new Map();
    if (existsSync(dir)) await stopWireguardGo(dir, clock, signal);
    if (existsSync(path) && !(await this.#space.open()))
      await this.#space.drop("ingress", [rtnetlink.deleteLink(TUNNEL_DEVICE)]);
  }

  async removeNamespace(): Promise<void> {
    if (existsSync(this.#options.path)) await this.#space.close();
  }

  async #link(): Promise<rtnetlink.Link | undefined> {
    const links = rtnetlink.linksOf(await this.#space.list("ingress", rtnetlink.dumpLinks()));
    return links.find(({ name }) => name === TUNNEL_DEVICE);
  }

  /** Everything is routed to the device, which drops packets for addresses that no peer has. */
  async #route({ address }: TunnelPlan): Promise<readonly string[]> {
    const { index = 0, up = false } = (await this.#link()) ?? {};
    const list = (dump: Parameters<NamespaceClient["list"]>[1]): ReturnType<NamespaceClient["list"]> =>
      this.#space.list("ingress", dump);
    const addresses = rtnetlink
      .addressesOf(await list(rtnetlink.dumpAddresses()))
      .filter((each) => each.index === index);
    const routes = rtnetlinkRouting.routesOf(await list(rtnetlinkRouting.dumpRoutes(rtnetlink.AF.INET)));
    const hasRoute = routes.some((route) => route.to === "0.0.0.0/0" && route.index === index);
    if (up && hasRoute && addresses.map((each) => each.address).join() === address) return [];
    await this.#space.drop(
      "ingress",
      addresses.filter((each) => each.address !== address).map(rtnetlink.deleteAddress),
    );
    await this.#space.ensure("ingress", [rtnetlink.addAddress({ index, address, prefix: 32 })]);
    await this.#space.route("ingress", [
      ...[LOOPBACK_INDEX, index].map(rtnetlink.setUp),
      rtnetlinkRouting.putRoute({ to: "0.0.0.0/0", index }),
    ]);
    return [`the interface ${TUNNEL_DEVICE} of the tunnel`];
  }

  async #configure(wireguard: Wireguard, plan: TunnelPlan, signal: AbortSignal): Promise<readonly string[]> {
    const { key, port } = plan;
    const state = await wireguard.read(signal);
    if (state.port !== port)
      await wireguard.configure({ port }, signal).catch((error: unknown) => {
        if (!hasErrno(error, "EADDRINUSE")) throw error;
        const message = `UDP port ${port} is in use on this node; stop the program that uses it, or choose another --tunnel-port for the cluster`;
        throw new SwarmError("FailedPrecondition", message, { cause: error });
      });
    const hasNewKey = state.publicKey !== key.publicKey;
    if (hasNewKey) await wireguard.configure({ privateKey: key.privateKey }, signal);
    const desired = devicePeers(plan.peers(state.peers), state.peers);
    const peers = peerChanges({
      desired,
      previous: this.#peers,
      actual: state.peers,
      nowMs: this.#options.clock.now(),
    });
    if (peers.length > 0) await wireguard.configure({ peers }, signal);
    this.#peers = desired;
    // A peer would keep using a lost session for 15 seconds. After a key change, it may be changing its own key too.
    const known = new Map(state.peers.map((peer) => [peer.publicKey, peer]));
    const called = [...desired.values()]
      .filter(({ isActive, publicKey }) => hasNewKey || (isActive && !known.has(publicKey)))
      .filter(({ endpoint, publicKey }) => (endpoint ?? known.get(publicKey)?.endpoint) !== undefined);
    for (const step of handshakeSteps(called)) await wireguard.configure({ peers: step }, signal);
    return [
      ...(state.port === port ? [] : ["the tunnel's port"]),
      ...(hasNewKey ? ["the tunnel's key"] : []),
      ...peers
        .filter(({ allowedIps, remove }) => allowedIps !== undefined || remove === true)
        .map(({ publicKey }) => `the tunnel's peer ${publicKey}`),
    ];
  }
}

/** A new namespace inherits the host's IPv4 settings. */
function settingsOf({ isRelay }: TunnelPlan): readonly (readonly [string, string])[] {
  return [
    ["net/ipv4/ip_forward", isRelay ? "1" : "0"],
    ...["all", "default"].map((name) => [`net/ipv4/conf/${name}/send_redirects`, "0"] as const),
    ["net/ipv6/conf/default/disable_ipv6", "1"],
  ];
}
