// Tracks the owner of each address on each network. A new leader builds it from the store and then applies changes.
// Services hold their virtual IPs, nodes their ingress addresses, and tasks their addresses until they exit.

import type { NetworkAttachment } from "../../../proto/gen/objects.ts";
import type {
  NormalizedAttachment,
  NormalizedNode,
  NormalizedService,
  NormalizedTask,
} from "../../../proto/model/objects.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { hasEnded } from "../../../proto/model/service/stack.ts";
import { spanOf, subnetSpanOf } from "../addresses/span.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import { ShardedMap } from "../../persistence/store/sharded-map.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { AddressSet } from "./address-set.ts";

/** Objects read per `sync`, about a millisecond or two. An object without addresses counts as a fraction. */
const READS_MAX = 500;
const SKIP_COST = 0.1;

type Holder = NormalizedAttachment | NormalizedNode | NormalizedService | NormalizedTask;

interface Held {
  readonly networkId: string;
  readonly set: AddressSet;
  readonly offset: number;
  /** Reserved for the service's tasks, independently of the current owner. */
  readonly kept: boolean;
}

export class AddressBook {
  /** Keyed by network ID, with one set per subnet. */
  readonly #sets = new Map<string, readonly AddressSet[]>();
  /** Keyed by task, service or node ID. Objects without addresses are omitted. */
  readonly #held = new ShardedMap<readonly Held[]>();
  /** IDs of tasks, services and nodes that changed. */
  readonly #stale = new Set<string>();
  readonly #staleNetworks = new Set<string>();
  /** The objects that the initial scan has not reached. Undefined before the scan starts. */
  #unread: Iterator<Holder> | undefined;
  readonly #released = new Set<string>();
  #ingressId = "";
  #planned: readonly Held[] = [];
  #isPlanStale = false;

  observe(event: StoreEvent): void {
    if (event.kind === "deployment") this.#isPlanStale = true;
    else if (event.kind === "network") this.#staleNetworks.add(event.object.id);
    else if (event.kind === "service" || event.kind === "node" || event.kind === "attachment")
      this.#stale.add(event.object.id);
    else if (event.kind === "task") {
      if (event.object.networks.length > 0 || (event.old?.networks.length ?? 0) > 0) this.#stale.add(event.object.id);
    }
  }

  /** Applies changes. Returns false if it stopped early and the book is still incomplete. */
  sync(tx: ReadTx): boolean {
    if (this.#unread === undefined) {
      for (const { id } of tx.networks.all()) this.#staleNetworks.add(id);
      this.#unread = chained<Holder>([tx.services.all(), tx.tasks.all(), tx.nodes.all(), tx.attachments.all()]);
    }
    for (const id of this.#staleNetworks) this.#readNetwork(tx, id);
    if (this.#isPlanStale || this.#staleNetworks.size > 0) this.#readPlanned(tx);
    this.#staleNetworks.clear();
    let looks = 0;
    for (let next = this.#unread.next(); next.done !== true; next = this.#unread.next()) {
      const object = next.value;
      const isFree = "networks" in object && object.networks.length === 0;
      if (!isFree) this.#read(tx, object.id);
      looks += isFree ? SKIP_COST : 1;
      if (looks >= READS_MAX) return false;
    }
    for (const id of this.#stale) {
      if (looks >= READS_MAX) return false;
      this.#read(tx, id);
      looks += 1;
    }
    return true;
  }

  /** Returns one set per subnet, IPv4 first, or none if the network has no subnets or does not exist. */
  setsOf(networkId: string): readonly AddressSet[] {
    return this.#sets.get(networkId) ?? [];
  }

  hasChanges(): boolean {
    return this.#stale.size > 0 || this.#isPlanStale;
  }

  /** Records a network that was just created. */
  madeNetwork(tx: ReadTx, id: string): void {
    this.#readNetwork(tx, id);
  }

  /** Records an object that was just written. */
  wrote(tx: ReadTx, id: string): void {
    this.#read(tx, id);
  }

  /** Returns the networks on which addresses were released since the last call. */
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
        network.ipam.map((config) => new AddressSet(spanOf(config), subnetSpanOf(config))),
      );
  }

  /** Sets aside the static addresses of the services that deployments have yet to write, or may have to restore. */
  #readPlanned(tx: ReadTx): void {
    this.#isPlanStale = false;
    for (const { networkId, set } of this.#planned) {
      set.planned.clear();
      this.#released.add(networkId);
    }
    const attachments = tx.deployments
      .all()
      .flatMap((deployment) => (hasEnded(deployment) ? [] : tx.deploymentSteps.byDeployment(deployment.id)))
      .flatMap(({ objectId, service, specBefore }) => [service, specBefore ?? tx.services.get(objectId)?.spec])
      .flatMap((spec) => spec?.task?.networks ?? [])
      .map(({ addresses, target }) => ({ addresses, networkId: tx.networks.byName(target)[0]?.id ?? target }));
    this.#planned = this.#heldAt(attachments);
    for (const { offset, set } of this.#planned) set.planned.add(offset);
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

  #heldByService({ endpoint, pendingDelete, spec }: NormalizedService): readonly Held[] {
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
          const offset = set.staticOffsetOf(address);
          if (offset !== undefined) return [{ networkId, set, offset, kept: false }];
        }
        return [];
      }),
    );
  }
}

/** The virtual IPs of a service that is known only from a task kept by a restore. */
function keptVirtual({ kept }: NormalizedTask): readonly NetworkAttachment[] {
  return (kept?.service?.virtualAddresses ?? []).map(({ networkId, address }) => ({ networkId, addresses: [address] }));
}

function* chained<T>(lists: readonly (readonly T[])[]): Generator<T, void, undefined> {
  for (const list of lists) yield* list;
}

/**
 * An assigned task holds its addresses until it exits or is orphaned. An unassigned one holds them while it should run.
 */
export function holdsAddresses({ desiredState, status }: NormalizedTask): boolean {
  if (isTerminal(status.state)) return false;
  return status.state >= TaskState.ASSIGNED || wantsToRun(desiredState);
}

function isSame(a: Held, b: Held): boolean {
  return a.set === b.set && a.offset === b.offset && a.kept === b.kept;
}
