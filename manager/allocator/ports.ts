// The ports that services publish through the mesh, one service each in the whole cluster: who has which, and which is free where
// nobody says one.

import { type PortConfig, PortConfig_PublishMode } from "../../proto/gen/specs.ts";
import { printPort } from "../../proto/model/port.ts";
import type { WholeService, WholeTask } from "../../proto/model/objects.ts";
import { ownPortsOf } from "../addresses/own-ports.ts";
import type { StoreEvent } from "../store/events.ts";
import type { ReadTx } from "../store/tx.ts";
import { earlierPorts, liveTasks } from "./task-ports.ts";

/** Docker's, and so Kubernetes'. */
const DYNAMIC: { readonly first: number; readonly last: number } = { first: 30_000, last: 32_767 };

export type PortsOutcome =
  | { readonly kind: "found"; readonly ports: readonly PortConfig[] }
  | { readonly kind: "waits"; readonly error: string };

export class PortBook {
  /** In force, by port and protocol; the service's id. */
  readonly #holders = new Map<string, string>();
  /** Asked for by specs, whether in force or not, or used by tasks of earlier versions; and by how many services. */
  readonly #asked = new Map<string, number>();
  readonly #byService = new Map<string, { readonly inForce: readonly string[]; readonly asked: readonly string[] }>();
  readonly #stale = new Set<string>();
  #isRead = false;
  #released = false;

  observe(event: StoreEvent): void {
    if (event.kind === "service") this.#stale.add(event.object.id);
  }

  sync(tx: ReadTx): void {
    if (!this.#isRead) for (const { id } of tx.services.all()) this.#stale.add(id);
    this.#isRead = true;
    for (const id of this.#stale) this.wrote(tx, id, liveTasks(tx, id));
  }

  /** Counts a service as it was just written, with its live tasks. */
  wrote(tx: ReadTx, id: string, tasks: readonly WholeTask[]): void {
    this.#stale.delete(id);
    const before = this.#byService.get(id);
    for (const key of before?.asked ?? []) this.#count(key, -1);
    for (const key of before?.inForce ?? []) if (this.#holders.get(key) === id) this.#holders.delete(key);
    const service = tx.services.get(id);
    const asked =
      service === undefined || service.pendingDelete
        ? []
        : fixedKeys([...service.spec.endpoint.ports, ...earlierPorts(service, tasks)]);
    const inForce = fixedKeys(service?.endpoint?.ports ?? []);
    if (before?.inForce.some((key) => !inForce.includes(key)) === true) this.#released = true;
    for (const key of asked) this.#count(key, 1);
    for (const key of inForce) if (!this.#holders.has(key)) this.#holders.set(key, id);
    if (asked.length + inForce.length > 0) this.#byService.set(id, { inForce, asked });
    else this.#byService.delete(id);
  }

  /** True once after ports came free. */
  takeReleased(): boolean {
    const released = this.#released;
    this.#released = false;
    return released;
  }

  /** The ports of the service with a number each; those that were chosen for it stay. */
  portsFor(tx: ReadTx, service: WholeService, tasks: readonly WholeTask[]): PortsOutcome {
    const inForce = service.endpoint?.ports ?? [];
    // A rollback returns to the numbers that the earlier tasks still have.
    const earlier = earlierPorts(service, tasks);
    const before = [...inForce, ...earlier.filter((port) => !this.#holders.has(printPort(port)))];
    const unused = inForce.filter((old) => !service.spec.endpoint.ports.some((port) => isAskedBy(old, port)));
    const ports: PortConfig[] = [];
    for (const port of service.spec.endpoint.ports) {
      if (port.publishMode !== PortConfig_PublishMode.INGRESS) {
        ports.push(port);
        continue;
      }
      // When only the target changes, clients keep the number that they know.
      const known =
        before.filter(({ targetPort }) => targetPort === port.targetPort).find(chosenLike(port, ports)) ??
        unused.find(chosenLike(port, ports));
      const publishedPort = port.publishedPort || (known?.publishedPort ?? this.#free(tx, port, ports));
      if (publishedPort === undefined)
        return {
          kind: "waits",
          error: `no port from ${DYNAMIC.first} to ${DYNAMIC.last} is free to publish port ${port.targetPort} on`,
        };
      const chosen = { ...port, publishedPort };
      const holder = this.#holders.get(printPort(chosen));
      if (holder !== undefined && holder !== service.id)
        return {
          kind: "waits",
          error: `port '${publishedPort}' is already in use by service '${tx.services.get(holder)?.spec.name ?? ""}' (${holder}) as an ingress port`,
        };
      ports.push(chosen);
    }
    return { kind: "found", ports };
  }

  #free(tx: ReadTx, port: PortConfig, taken: readonly PortConfig[]): number | undefined {
    const own = new Set(ownPortsOf(tx).map((each) => `${each.port}/${each.protocol}`));
    for (let publishedPort = DYNAMIC.first; publishedPort <= DYNAMIC.last; publishedPort += 1) {
      const key = printPort({ ...port, publishedPort });
      const isTaken =
        own.has(key) ||
        this.#holders.has(key) ||
        this.#asked.has(key) ||
        taken.some((other) => printPort(other) === key);
      if (!isTaken) return publishedPort;
    }
    return undefined;
  }

  #count(key: string, by: 1 | -1): void {
    const count = (this.#asked.get(key) ?? 0) + by;
    if (count > 0) this.#asked.set(key, count);
    else this.#asked.delete(key);
  }
}

function isAskedBy(inForce: PortConfig, asked: PortConfig): boolean {
  if (inForce.protocol !== asked.protocol) return false;
  return asked.publishedPort === 0
    ? asked.targetPort === inForce.targetPort
    : asked.publishedPort === inForce.publishedPort;
}

/** A chosen number that would do for the port, and is not given to another already. */
function chosenLike(port: PortConfig, given: readonly PortConfig[]): (other: PortConfig) => boolean {
  return (other) =>
    !given.some((each) => printPort(each) === printPort(other)) &&
    other.publishMode === port.publishMode &&
    other.protocol === port.protocol &&
    other.publishedPort >= DYNAMIC.first &&
    other.publishedPort <= DYNAMIC.last;
}

function fixedKeys(ports: readonly PortConfig[]): readonly string[] {
  return ports
    .filter((port) => port.publishMode === PortConfig_PublishMode.INGRESS && port.publishedPort !== 0)
    .map(printPort);
}
