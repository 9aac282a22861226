// What the tunnel needs in a cluster with nodes behind NAT: pings that choose between the direct path and the relay, and
// connections for transfers. Without such nodes it has no timer and no socket.

import { statSync } from "node:fs";
import { join } from "node:path";
import type { NetworkWorker, PeerState } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Group } from "../../../proto/base/task-group.ts";
import type { NodeEntry } from "../../../proto/gen/networks.ts";
import { tunnelAddressOf } from "../tunnel/access.ts";
import { type TunnelPeer, crossesNat, planPeers, relayOf } from "../tunnel/peers.ts";
import { forward } from "./forwarder.ts";
import { DirectPaths } from "./paths.ts";
import { Pinger } from "./pinger.ts";

const TICK_MS = 1_000;
/** Nothing else listens inside the tunnel, so this does not depend on --image-port. */
const TRANSFER_PORT = 7_946;

export interface NatTraversalOptions {
  readonly worker: NetworkWorker;
  readonly clock: Clock;
  readonly logger: Logger;
  /** `<run>/tunnel`. */
  readonly dir: string;
  /** Where the tunnel namespace is pinned. */
  readonly path: string;
  /** Reads the device's peers, by node ID. */
  readonly peers: (signal: AbortSignal) => Promise<ReadonlyMap<string, PeerState>>;
  /** Applies `plan` to the device. */
  readonly apply: (signal: AbortSignal) => Promise<unknown>;
}

/** Takes over a socket that listens in the namespace at `tunnel`, and serves it until the returned function is called. */
export type ServeTransfers = (fd: number, tunnel: string) => Promise<() => void>;

export interface TunnelDial {
  /** A Unix socket that leads to `to`. */
  readonly socket: string;
  readonly to: { readonly host: string; readonly port: number; readonly tunnel: string };
  readonly close: () => void;
}

export class NatTraversal {
  readonly #options: NatTraversalOptions;
  readonly #paths = new DirectPaths();
  /** The tunnel addresses of the nodes that NAT separates from this one, by node ID. */
  #addresses: ReadonlyMap<string, string> = new Map();
  #ownId = "";
  #relayId: string | undefined;
  /** The nodes that the device sends to the relay. */
  #relayed: ReadonlySet<string> = new Set();
  #loop: Group | undefined;
  #serve: ServeTransfers | undefined;
  #pinger: Pinger | undefined;
  #listener: { readonly serve: ServeTransfers; readonly stop: () => void } | undefined;
  /** The inode of the namespace that the sockets are in. */
  #namespace: number | undefined;
  #dialed = 0;
  #problem = "";

  constructor(options: NatTraversalOptions) {
    this.#options = options;
  }

  /** Returns the peers that the device should have, given those that it has. */
  plan(own: NodeEntry, nodes: readonly NodeEntry[], actual: readonly PeerState[]): readonly TunnelPeer[] {
    const separated = new Map(nodes.filter((other) => crossesNat({ own, other })).map((node) => [node.id, node]));
    const states = new Map(actual.map((state) => [state.publicKey, state]));
    this.#addresses = new Map([...separated].map(([id, node]) => [id, tunnelAddressOf(node) ?? ""]));
    this.#ownId = own.id;
    this.#relayId = relayOf(nodes)?.id;
    this.#paths.track(new Set(separated.keys()), (id) => states.get(separated.get(id)?.tunnel?.publicKey ?? ""));
    this.#relayed = this.#chooseRelayed();
    if (separated.size === 0) this.stop();
    else if (this.#loop === undefined) this.#start();
    return planPeers(own, nodes, this.#relayed);
  }

  /** Call this when the tunnel goes down or the daemon stops. */
  stop(): void {
    this.#loop?.stop();
    this.#loop = undefined;
    this.#addresses = new Map();
    this.#closeSockets();
  }

  /** Accepts other nodes' transfers inside the tunnel, until the returned function is called. */
  serve(serve: ServeTransfers): () => void {
    this.#serve = serve;
    return () => {
      if (this.#serve === serve) this.#serve = undefined;
    };
  }

  /** Opens a Unix socket that leads to the node's transfer port. Undefined if the node's own address should be used. */
  dial(nodeId: string): TunnelDial | undefined {
    const host = this.#addresses.get(nodeId);
    if (host === undefined) return undefined;
    const socket = join(this.#options.dir, `peer-${this.#dialed++}`);
    const to = { host, port: TRANSFER_PORT, tunnel: this.#options.path };
    return { socket, to, close: forward({ ...this.#options, ...to, socket }) };
  }

  /** Returns whether the node's host replied, or undefined if the node's own address should be probed. */
  ping(nodeId: string, ms: number): Promise<boolean> | undefined {
    const address = this.#addresses.get(nodeId);
    return address === undefined ? undefined : this.#pinger?.ping(address, { clock: this.#options.clock, ms });
  }

  /** Whether no relay is available for the node. */
  #isFixed(nodeId: string): boolean {
    return this.#relayId === undefined || this.#relayId === nodeId || this.#relayId === this.#ownId;
  }

  #chooseRelayed(): ReadonlySet<string> {
    return new Set(this.#addresses.keys().filter((id) => !this.#isFixed(id) && !this.#paths.isDirect(id)));
  }

  #start(): void {
    const { clock, logger } = this.#options;
    this.#loop = new Group(new AbortController().signal);
    this.#loop.spawn(async (signal) => {
      for (;;) {
        const problem = await this.#tick(signal).then(() => "", errorText);
        signal.throwIfAborted();
        if (problem !== "" && problem !== this.#problem)
          logger.warn("failed to check the paths across NAT; will retry", { error: problem });
        this.#problem = problem;
        await clock.sleep(TICK_MS, signal);
      }
    });
  }

  async #tick(signal: AbortSignal): Promise<void> {
    const { apply, peers } = this.#options;
    const states = await peers(signal);
    const pinger = await this.#openSockets(signal);
    const due = this.#paths.tick(states, (id) => this.#isFixed(id));
    if ([...this.#chooseRelayed()].join() !== [...this.#relayed].join()) await apply(signal);
    signal.throwIfAborted();
    for (const id of due) {
      const address = this.#addresses.get(id);
      if (address !== undefined && !this.#relayed.has(id)) pinger.send(address);
    }
  }

  #onReply(address: string): void {
    const nodeId = this.#addresses.entries().find(([, each]) => each === address)?.[0];
    if (nodeId !== undefined && !this.#relayed.has(nodeId)) this.#paths.answered(nodeId);
  }

  async #openSockets(signal: AbortSignal): Promise<Pinger> {
    const { path, worker } = this.#options;
    // Sockets would keep a replaced namespace alive, and with it the old device's port.
    const namespace = statSync(path, { throwIfNoEntry: false })?.ino;
    if (namespace !== this.#namespace) this.#closeSockets();
    this.#namespace = namespace;
    const serve = this.#serve;
    if (this.#listener?.serve !== serve) {
      this.#listener?.stop();
      this.#listener = undefined;
      if (serve !== undefined) {
        const stop = await serve(await worker.openListener({ path, port: TRANSFER_PORT }), path);
        if (signal.aborted) stop();
        else this.#listener = { serve, stop };
      }
    }
    const pinger = this.#pinger ?? (await Pinger.open(worker, path, (address) => this.#onReply(address)));
    if (signal.aborted && pinger !== this.#pinger) pinger.close();
    signal.throwIfAborted();
    return (this.#pinger = pinger);
  }

  #closeSockets(): void {
    this.#pinger?.close();
    this.#listener?.stop();
    this.#pinger = this.#listener = undefined;
  }
}
