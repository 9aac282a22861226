// Who has which address on which network, counted from the store: brought up to date once by whoever begins to lead, then by
// what changes. Services hold their virtual addresses, nodes theirs on the ingress network, tasks theirs until they have ended.

import type { NetworkAttachment } from "../../proto/gen/objects.ts";
import type { WholeAttachment, WholeNode, WholeService, WholeTask } from "../../proto/model/objects.ts";
import { TaskState, isEnded, wantsToRun } from "../../proto/model/task-state.ts";
import { spanOf } from "../addresses/span.ts";
import type { StoreEvent } from "../store/events.ts";
import type { ReadTx } from "../store/tx.ts";
import { AddressSet } from "./address-set.ts";

/** Objects that one `sync` looks at, where one that holds nothing counts for little. A millisecond or two. */
const LOOKS_MAX = 500;
const SKIP_LOOKS = 0.1;

type Holder = WholeAttachment | WholeNode | WholeService | WholeTask;

interface Held {
  readonly networkId: string;
  readonly set: AddressSet;
  readonly offset: number;
  /** Kept for the service's tasks, beside who has it. */
  readonly kept: boolean;
}

export class AddressBook {
  /** By network: a set for each of its subnets. */
  readonly #sets = new Map<string, readonly AddressSet[]>();
  /** By the id of a task, a service or a node; those that hold nothing are not in it. */
  readonly #held = new Map<string, readonly Held[]>();
  /** Ids of tasks, services and nodes that changed. */
  readonly #stale = new Set<string>();
  readonly #staleNetworks = new Set<string>();
  /** Ends with what has not been looked at since the beginning; undefined: nothing has. */
  #unread: Iterator<Holder> | undefined;
  readonly #released = new Set<string>();
  #ingressId = "";

  observe(event: StoreEvent): void {
    if (event.kind === "network") this.#staleNetworks.add(event.object.id);
    else if (event.kind === "service" || event.kind === "node" || event.kind === "attachment")
      this.#stale.add(event.object.id);
    else if (event.kind === "task") {
      if (event.object.networks.length > 0 || (event.old?.networks.length ?? 0) > 0) this.#stale.add(event.object.id);
    }
  }

  /** Takes in what changed. False when it stopped before the end: what is known is not all there is. */
  sync(tx: ReadTx): boolean {
    if (this.#unread === undefined) {
      for (const { id } of tx.networks.all()) this.#staleNetworks.add(id);
      this.#unread = chained<Holder>([tx.tasks.all(), tx.services.all(), tx.nodes.all(), tx.attachments.all()]);
    }
    for (const id of this.#staleNetworks) this.#readNetwork(tx, id);
    this.#staleNetworks.clear();
    let looks = 0;
    for (let next = this.#unread.next(); next.done !== true; next = this.#unread.next()) {
      const object = next.value;
      const isFree = "networks" in object && object.networks.length === 0;
      if (!isFree) this.#read(tx, object.id);
      looks += isFree ? SKIP_LOOKS : 1;
      if (looks >= LOOKS_MAX) return false;
    }
    for (const id of this.#stale) {
      if (looks >= LOOKS_MAX) return false;
      this.#read(tx, id);
      looks += 1;
    }
    return true;
  }

  /** One for each subnet of the network, the IPv4 one first; none where it has no addresses, or is not there. */
  setsOf(networkId: string): readonly AddressSet[] {
    return this.#sets.get(networkId) ?? [];
  }

  hasNews(): boolean {
    return this.#stale.size > 0;
  }

  /** Counts a network that was just made. */
  madeNetwork(tx: ReadTx, id: string): void {
    this.#readNetwork(tx, id);
  }

  /** Counts an object as it was just written. */
  wrote(tx: ReadTx, id: string): void {
    this.#read(tx, id);
  }

  /** Networks on which addresses came free since this was last asked. */
  takeReleased(): readonly string[] {
    const released = [...this.#released];
    this.#released.clear();
    return released;
  }

  #readNetwork(tx: ReadTx, id: string): void {
    const network = tx.networks.get(id);
    if (network?.spec.ingress === true) this.#ingressId = id;
    if (network === undefined) this.#sets.delete(id);
    else if (!this.#sets.has(id))
      this.#sets.set(
        id,
        network.ipam.map((config) => new AddressSet(spanOf(config))),
      );
  }

  #read(tx: ReadTx, id: string): void {
    this.#stale.delete(id);
    const before = this.#held.get(id) ?? [];
    const after = this.#holdings(tx, id);
    for (const held of before) {
      if (after.some((other) => isSame(held, other))) continue;
      if (held.kept) held.set.giveBack(held.offset, id);
      else held.set.release(held.offset, id);
      this.#released.add(held.networkId);
    }
    for (const { kept, offset, set } of after) {
      if (kept) set.keep(offset, id);
      else set.take(offset, id);
    }
    if (after.length > 0) this.#held.set(id, after);
    else this.#held.delete(id);
  }

  #holdings(tx: ReadTx, id: string): readonly Held[] {
    const task = tx.tasks.get(id);
    if (task !== undefined) return this.#heldAt([...(holdsAddresses(task) ? task.networks : []), ...keptVirtual(task)]);
    const attachment = tx.attachments.get(id);
    if (attachment !== undefined) return this.#heldAt([attachment]);
    const service = tx.services.get(id);
    if (service !== undefined) return this.#heldByService(service);
    const addresses = tx.nodes.get(id)?.ingressAddresses ?? [];
    if (addresses.length === 0) return [];
    return this.#heldAt([{ networkId: this.#ingressId, addresses }]);
  }

  #heldByService({ endpoint, pendingDelete, spec }: WholeService): readonly Held[] {
    const virtual = (endpoint?.virtualAddresses ?? []).map(({ networkId, address }) => ({
      networkId,
      addresses: [address],
    }));
    if (pendingDelete) return this.#heldAt(virtual);
    const kept = spec.task.networks.map(({ addresses, target }) => ({ networkId: target, addresses }));
    return [...this.#heldAt(virtual), ...this.#heldAt(kept).map((held) => ({ ...held, kept: true }))];
  }

  #heldAt(attachments: readonly NetworkAttachment[]): readonly Held[] {
    return attachments.flatMap(({ addresses, networkId }) =>
      addresses.flatMap((address) => {
        for (const set of this.setsOf(networkId)) {
          const offset = set.offsetOf(address);
          if (offset !== undefined) return [{ networkId, set, offset, kept: false }];
        }
        return [];
      }),
    );
  }
}

/** The virtual addresses of a service that only a kept task still knows. */
function keptVirtual({ kept }: WholeTask): readonly NetworkAttachment[] {
  return (kept?.service?.virtualAddresses ?? []).map(({ networkId, address }) => ({ networkId, addresses: [address] }));
}

function* chained<T>(lists: readonly (readonly T[])[]): Generator<T, void, undefined> {
  for (const list of lists) yield* list;
}

/** Until its agent has said that it ended, or everybody has given the node up; one that no node was told of: until it is unwanted. */
export function holdsAddresses({ desiredState, status }: WholeTask): boolean {
  if (isEnded(status.state)) return false;
  return status.state >= TaskState.ASSIGNED || wantsToRun(desiredState);
}

function isSame(a: Held, b: Held): boolean {
  return a.set === b.set && a.offset === b.offset && a.kept === b.kept;
}
