// Tracks services that still hold ports or virtual IPs that their spec no longer requests. They are checked again when
// one of their tasks exits, or when the address has expired from clients' DNS caches.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { VirtualAddress } from "../../../proto/gen/networks.ts";
import { EndpointSpec_Mode } from "../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isOnNetwork } from "../../../proto/model/task/networks.ts";
import { earlier } from "../passes/pass.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import { holdsAddresses } from "./address-book.ts";
import { earlierPorts } from "./task-ports.ts";

/** Twice the DNS TTL of a virtual IP. */
const DNSRR_GRACE_MS = 10_000;

export class Leftovers {
  readonly #serviceIds = new Set<string>();
  /** When each service that switched to dnsrr releases its virtual IPs. A new leader restarts the wait. */
  readonly #releaseAt = new Map<string, UnixMs>();

  /** Returns the IDs of the services whose leftovers this change may release. */
  concerned(event: StoreEvent): readonly string[] {
    if (event.kind === "service") return event.object.spec.endpoint.ports.length === 0 ? [] : [...this.#serviceIds];
    if (event.kind !== "task") return [];
    const { action, object: task, old } = event;
    // A task adopted by a restore has the ports that its node reported.
    if (old?.kept !== undefined && task.kept === undefined) return [task.serviceId];
    const isOver = action === "remove" || !holdsAddresses(task);
    return isOver && this.#serviceIds.has(task.serviceId) ? [task.serviceId] : [];
  }

  /** Returns the IDs of the services whose grace period has ended. */
  due(now: UnixMs): readonly string[] {
    return [...this.#releaseAt].flatMap(([id, at]) => (at <= now ? [id] : []));
  }

  nextDue(): UnixMs | null {
    return earlier([...this.#releaseAt.values()]);
  }

  /** Returns the virtual IPs that the service keeps although its spec no longer requests them. */
  keptAddresses(service: NormalizedService, tasks: readonly NormalizedTask[], now: UnixMs): readonly VirtualAddress[] {
    const { endpoint, id, spec } = service;
    const isVip = spec.endpoint.mode === EndpointSpec_Mode.VIP;
    const kept = (endpoint?.virtualAddresses ?? []).filter(
      ({ networkId }) =>
        !(isVip && isOnNetwork(spec.task, networkId)) && tasks.some((task) => isOnNetwork(task.spec, networkId)),
    );
    if (isVip || kept.length === 0) {
      this.#releaseAt.delete(id);
      return kept;
    }
    const releaseAt = Math.min(this.#releaseAt.get(id) ?? Infinity, now + DNSRR_GRACE_MS);
    this.#releaseAt.set(id, releaseAt);
    return releaseAt > now ? kept : [];
  }

  /** Records a service that was just written. */
  note(
    service: NormalizedService,
    { tasks, now }: { readonly tasks: readonly NormalizedTask[]; readonly now: UnixMs },
  ): void {
    const { endpoint, id, spec } = service;
    if ((this.#releaseAt.get(id) ?? Infinity) <= now) this.#releaseAt.delete(id);
    const hasAddresses =
      endpoint?.virtualAddresses.some(({ networkId }) => !isOnNetwork(spec.task, networkId)) === true;
    if (hasAddresses || earlierPorts(service, tasks).length > 0) this.#serviceIds.add(id);
    else this.#serviceIds.delete(id);
  }

  forget(serviceId: string): void {
    this.#serviceIds.delete(serviceId);
    this.#releaseAt.delete(serviceId);
  }
}
