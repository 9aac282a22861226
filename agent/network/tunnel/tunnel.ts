// The WireGuard tunnel between nodes, which carries encrypted networks. It is up while this node's entry in the network
// table has a tunnel. peers.ts computes the desired peers and device.ts applies them. Unlike other components, it is
// created once and started again when they are replaced.

import { join } from "node:path";
import type { NetworkWorker, PeerState } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, isSwarmError, preconditionError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { NodeEntry } from "../../../proto/gen/networks.ts";
import { TunnelSupport, TunnelSupport_Implementation } from "../../../proto/gen/tunnel.ts";
import type { NetworkComponent, NetworkTable, StopOptions, TableChanges } from "../component.ts";
import { ChangeTracker, NO_CHANGES } from "../table/change-tracker.ts";
import { NatTraversal } from "../nat/traversal.ts";
import type { NodeAddress } from "../path/data-path.ts";
import { type TunnelAccess, tunnelAddressOf, tunnelPath } from "./access.ts";
import { TunnelDevice, type TunnelPlan } from "./device.ts";
import { type KeyCopy, TunnelKeys, newKeyPair } from "./keys.ts";
import { rotationStep } from "./rotation.ts";

/** While a node has a next key, the device is checked this often for a handshake with it. */
const ROTATION_POLL_MS = 200;
/** After this long without a change of the nodes, the periodic repair is enough. */
const ROTATION_MS_MAX = 120_000;
const OWN_ADDRS_MAX = 256;
const TRIAL = { address: "192.0.2.1", mtu: 1_280, isRelay: false };
const IMPLEMENTATIONS = {
  kernel: TunnelSupport_Implementation.KERNEL,
  "wireguard-go": TunnelSupport_Implementation.WIREGUARD_GO,
} as const;

export interface WireguardTunnelOptions {
  readonly worker: NetworkWorker;
  /** Private to this daemon and cleared by a reboot. */
  readonly runDir: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class WireguardTunnel implements TunnelAccess {
  readonly path: string;
  readonly nat: NatTraversal;
  /** Raised when `support` has changed. */
  readonly changed: Notifier = new Notifier();
  readonly #options: WireguardTunnelOptions;
  readonly #device: TunnelDevice;
  readonly #keys: TunnelKeys;
  readonly #turn: Semaphore = new Semaphore(1);
  #own: NodeEntry | undefined;
  #nodes: NetworkTable["nodes"] = new Map();
  #state: { readonly kind: "off" | "up" } | { readonly kind: "failed"; readonly reason: string } = { kind: "off" };
  /** Monotonic times: when the nodes last changed, and since when the table has had this node's next key. */
  #changedMs = 0;
  #announcedMs: number | undefined;
  #stopPolling: () => void = () => undefined;

  constructor(options: WireguardTunnelOptions) {
    const dir = join(options.runDir, "tunnel");
    this.#options = options;
    this.path = tunnelPath(join(options.runDir, "netns"));
    this.#device = new TunnelDevice({ ...options, path: this.path });
    this.#keys = new TunnelKeys(dir);
    this.nat = new NatTraversal({
      ...options,
      dir,
      path: this.path,
      peers: (signal) => this.peers(signal),
      apply: (signal) => this.#follow(signal),
    });
  }

  /** Call this before the key is first used. */
  useKeyCopy(copy: KeyCopy | undefined): void {
    this.#keys.copy = copy;
  }

  /** Creates a device without peers and removes it again. Throws if that fails. */
  tryOut(port: number, signal: AbortSignal): Promise<void> {
    return this.#turn.run(async () => {
      try {
        await this.#device.follow({ ...TRIAL, port, key: newKeyPair(), peers: () => [] }, signal);
      } finally {
        await this.#device.remove(new AbortController().signal);
        await this.#device.removeNamespace();
      }
    }, signal);
  }

  /** Describes this node's end of the tunnel for the managers. */
  async support({ advertised, dataPathAddr, hostAddrs }: NodeAddress): Promise<TunnelSupport> {
    const localAddr = dataPathAddr === "" ? advertised : dataPathAddr;
    const ownAddrs = [...new Set([advertised, ...(hostAddrs?.() ?? [])])].slice(0, OWN_ADDRS_MAX);
    const wireguard = await this.#device.find();
    if (wireguard === undefined) return { ...TunnelSupport.create(), localAddr, ownAddrs };
    return {
      implementation: IMPLEMENTATIONS[wireguard.implementation],
      publicKey: this.#keys.current().publicKey,
      nextPublicKey: this.#keys.next()?.publicKey ?? "",
      localAddr,
      ownAddrs,
    };
  }

  address(): string | undefined {
    return this.#state.kind === "up" ? tunnelAddressOf(this.#own) : undefined;
  }

  /** Why the tunnel is down although the table has one. */
  error(): string | undefined {
    return this.#state.kind === "failed" ? this.#state.reason : undefined;
  }

  addressOf(nodeId: string): string | undefined {
    return this.address() === undefined ? undefined : tunnelAddressOf(this.#nodes.get(nodeId));
  }

  peers(signal: AbortSignal): Promise<ReadonlyMap<string, PeerState>> {
    return this.#turn.run(() => this.#device.peers(signal), signal);
  }

  /** It must come before the components whose networks it carries. */
  component(nodeId: string): NetworkComponent {
    const seen = new ChangeTracker("nodes");
    const take = (table: NetworkTable, changes: TableChanges): boolean => {
      if (seen.follow(table, changes).length === 0) return false;
      this.#nodes = new Map(table.nodes);
      this.#own = table.nodes.get(nodeId);
      this.#changedMs = this.#options.clock.monotonicMs();
      return true;
    };
    const mayPredateTunnel = ({ isFromDisk, nodes }: NetworkTable): boolean =>
      isFromDisk === true && tunnelAddressOf(nodes.get(nodeId)) === undefined;
    const apply = async (table: NetworkTable, changes: TableChanges, signal: AbortSignal): Promise<void> => {
      if (!mayPredateTunnel(table) && take(table, changes)) await this.#follow(signal);
    };
    return {
      name: "tunnel",
      start: (table, signal) => apply(table, NO_CHANGES, signal),
      apply,
      repair: async (table, signal) => {
        if (mayPredateTunnel(table)) return [];
        take(table, NO_CHANGES);
        return this.#follow(signal);
      },
      admit: (table, signal, networkIds) => this.#admit(table, networkIds, signal),
      attach: () => Promise.resolve(),
      detach: () => Promise.resolve(),
      stop: (options, signal) => this.stop(options, signal),
    };
  }

  /** Without `remove`, the tunnel keeps working while the daemon is down. */
  stop({ isReplaced = false, remove }: StopOptions, signal: AbortSignal): Promise<void> {
    return this.#turn.run(async () => {
      this.#stopPolling();
      this.nat.stop();
      if (!remove || isReplaced) return;
      this.#state = { kind: "off" };
      this.#own = undefined;
      await this.#device.remove(signal);
      await this.#device.removeNamespace();
      this.#keys.remove();
    }, signal);
  }

  /** A new container would be cut off from the other nodes, so it is better off failing with the reason. */
  async #admit(table: NetworkTable, networkIds: readonly string[], signal: AbortSignal): Promise<void> {
    const network = networkIds.map((id) => table.networks.get(id)).find((each) => each?.encrypted === true);
    if (network === undefined) return;
    if (this.#state.kind === "failed") await this.#follow(signal);
    if (this.#state.kind !== "failed") return;
    throw preconditionError(
      `network ${network.name} is encrypted, but the tunnel to other nodes cannot start: ${this.#state.reason}`,
    );
  }

  /** Returns a description of each difference from the table. */
  #follow(signal: AbortSignal): Promise<readonly string[]> {
    return this.#turn.run(async () => {
      const plan = this.#plan();
      if (plan === undefined) {
        this.#state = { kind: "off" };
        await this.#device.remove(signal);
        this.nat.stop();
        return [];
      }
      await this.#keys
        .updateCopy()
        .catch((error: unknown) =>
          this.#options.logger.warn("failed to save the tunnel's key", { error: errorText(error) }),
        );
      // The second attempt has a new device.
      const found = await this.#attempt(plan, signal);
      const result = found instanceof SwarmError ? await this.#attempt(plan, signal) : found;
      this.#pollDuringRotation();
      if (result instanceof SwarmError) return this.#fail(result.message);
      this.#state = { kind: "up" };
      return result;
    }, signal);
  }

  /** Removes the device after a failure, because it might still have the peer of a removed node. */
  async #attempt(plan: TunnelPlan, signal: AbortSignal): Promise<readonly string[] | SwarmError> {
    try {
      return await this.#device.follow(plan, signal);
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      await this.#device.remove(signal);
      return error;
    }
  }

  /** Does not throw, because that would keep the node from acknowledging tables for its other networks. */
  #fail(reason: string): readonly string[] {
    if (this.#state.kind !== "failed" || this.#state.reason !== reason)
      this.#options.logger.error(
        "cannot start the tunnel, so encrypted networks do not reach other nodes; will retry",
        {
          error: reason,
        },
      );
    this.#state = { kind: "failed", reason };
    this.nat.stop();
    return [];
  }

  #plan(): TunnelPlan | undefined {
    const own = this.#own;
    const address = tunnelAddressOf(own);
    if (own?.tunnel === undefined || address === undefined) return undefined;
    this.#rotate(own);
    const { mtu, port, relay } = own.tunnel;
    return {
      address,
      port,
      mtu,
      isRelay: relay,
      key: this.#keys.current(),
      peers: (actual) => this.nat.plan(own, [...this.#nodes.values()], actual),
    };
  }

  #rotate(own: NodeEntry): void {
    const keys = this.#keys;
    const nowMs = this.#options.clock.monotonicMs();
    const nodes = this.#nodes.values();
    const step = rotationStep({ own, nodes, current: keys.current().publicKey, next: keys.next()?.publicKey });
    this.#announcedMs = step.kind === "switch" ? (this.#announcedMs ?? nowMs) : undefined;
    if (step.kind === "announce") keys.createNext();
    else if (step.kind === "switch" && nowMs - (this.#announcedMs ?? nowMs) >= step.afterMs) keys.promote();
    else return;
    this.changed.raise();
  }

  #pollDuringRotation(): void {
    const { clock, logger } = this.#options;
    this.#stopPolling();
    const isRotating = this.#nodes.values().some((node) => (node.tunnel?.nextPublicKey ?? "") !== "");
    if (!isRotating || this.#state.kind === "failed" || clock.monotonicMs() - this.#changedMs > ROTATION_MS_MAX) return;
    const stopped = new AbortController();
    const cancel = clock.after(ROTATION_POLL_MS, () => {
      this.#follow(stopped.signal).catch((error: unknown) => {
        if (!stopped.signal.aborted) logger.warn("failed to check the tunnel's keys", { error: errorText(error) });
      });
    });
    this.#stopPolling = () => {
      cancel();
      stopped.abort(new SwarmError("Cancelled", "the check of the tunnel's keys is no longer needed"));
    };
  }
}
