// Decides how, and whether, a host behind NAT can be probed. Its probes go through the tunnel, and a node whose daemon
// is down does not learn of a new key or port at the leader's end. Probes would then fail although the host is up, and
// a second writer could start beside its running containers.

import { tunnelPortOf } from "../../../../proto/model/network/encryption.ts";
import { isBehindNat } from "../../../../proto/model/network/nat.ts";
import { usesTunnel } from "../../../../proto/model/network/tunnel-use.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { NatHost } from "./host-watch.ts";

export class NatHosts {
  readonly #store: Store;
  readonly #ownNodeId: string;
  /** The leader's end of the tunnel at each node's last heartbeat. */
  readonly #known = new Map<string, string | undefined>();
  /** Cached by the store's version, because it takes reading every network and is needed for each heartbeat. */
  #use: { readonly version: number; readonly isUsed: boolean } | undefined;

  constructor(store: Store, ownNodeId: string) {
    this.#store = store;
    this.#ownNodeId = ownNodeId;
  }

  /** Returns undefined unless the node is behind NAT. */
  get(nodeId: string): NatHost | undefined {
    return this.#isBehindNat(nodeId) ? { nodeId } : undefined;
  }

  beat(nodeId: string): void {
    if (this.#isBehindNat(nodeId)) this.#known.set(nodeId, this.#ownEnd());
  }

  forget(nodeId: string): void {
    this.#known.delete(nodeId);
  }

  /** Whether failed probes would show that the host is gone. A new leader cannot tell which of its keys a node has. */
  canProbe(nodeId: string): boolean {
    return !this.#isBehindNat(nodeId) || this.#known.get(nodeId) === this.#ownEnd();
  }

  #isBehindNat(nodeId: string): boolean {
    const node = this.#store.view().nodes.get(nodeId);
    return node !== undefined && isBehindNat(node);
  }

  /** The leader's key and port, or undefined without a tunnel. */
  #ownEnd(): string | undefined {
    const view = this.#store.view();
    if (this.#use?.version !== view.version) this.#use = { version: view.version, isUsed: usesTunnel(view) };
    if (!this.#use.isUsed) return undefined;
    const key = view.nodes.get(this.#ownNodeId)?.description.tunnel?.publicKey ?? "";
    return `${key}:${tunnelPortOf(view.clusters.all()[0]?.spec)}`;
  }
}
