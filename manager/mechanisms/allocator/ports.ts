// Tracks ingress ports, each of which belongs to one service in the whole cluster, and picks free ones for services
// that specify none.

import { type PortConfig, PortConfig_PublishMode } from "../../../proto/gen/specs.ts";
import { DYNAMIC, printPort } from "../../../proto/model/network/port.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { routerPorts } from "../../../proto/model/routes/defaults.ts";
import { reservedPortsOf } from "../addresses/reserved-ports.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { earlierPorts, liveTasks } from "./task-ports.ts";

/** Services and tasks read per `sync`, which takes a few milliseconds. */
const READS_MAX = 4_000;

export type PortsOutcome =
  | { readonly kind: "found"; readonly ports: readonly PortConfig[] }
  | { readonly kind: "waits"; readonly error: string };

export class PortBook {
  /** Maps each published port and protocol to the service ID. */
  readonly #holders = new Map<string, string>();
  /** How many services request each port in their spec or use it in tasks of earlier versions. */
  readonly #requested = new Map<string, number>();
  readonly #byService = new Map<
    string,
    { readonly effective: readonly string[]; readonly requested: readonly string[] }
  >();
  readonly #stale = new Set<string>();
  #isRead = false;
  #released = false;

  observe(event: StoreEvent): void {
    if (event.kind === "service") this.#stale.add(event.object.id);
  }

  /** Applies changes. Returns false if it stopped early and the book is still incomplete. */
  sync(tx: ReadTx): boolean {
    if (!this.#isRead) for (const { id } of tx.services.all()) this.#stale.add(id);
    this.#isRead = true;
    let reads = 0;
    for (const id of this.#stale) {
      if (reads >= READS_MAX) return false;
      const tasks = liveTasks(tx, id);
      this.wrote(tx, id, tasks);
      reads += 1 + tasks.length;
    }
    return true;
  }

  /** Records a service that was just written, with its live tasks. */
  wrote(tx: ReadTx, id: string, tasks: readonly NormalizedTask[]): void {
    this.#stale.delete(id);
    const before = this.#byService.get(id);
    for (const key of before?.requested ?? []) this.#count(key, -1);
    for (const key of before?.effective ?? []) if (this.#holders.get(key) === id) this.#holders.delete(key);
    const service = tx.services.get(id);
    const requested =
      service === undefined || service.pendingDelete
        ? []
        : fixedKeys([...service.spec.endpoint.ports, ...earlierPorts(service, tasks)]);
    const effective = fixedKeys(service?.endpoint?.ports ?? []);
    if (before?.effective.some((key) => !effective.includes(key)) === true) this.#released = true;
    for (const key of requested) this.#count(key, 1);
    for (const key of effective) if (!this.#holders.has(key)) this.#holders.set(key, id);
    if (requested.length + effective.length > 0) this.#byService.set(id, { effective, requested });
    else this.#byService.delete(id);
  }

  /** Returns whether ports were released since the last call. */
  takeReleased(): boolean {
    const released = this.#released;
    this.#released = false;
    return released;
  }

  /** Assigns a published port to each of the service's ports, keeping those assigned earlier. */
  portsFor(tx: ReadTx, service: NormalizedService, tasks: readonly NormalizedTask[]): PortsOutcome {
    const effective = service.endpoint?.ports ?? [];
    // A rollback returns to the ports that the earlier tasks still have.
    const earlier = earlierPorts(service, tasks);
    const before = [...effective, ...earlier.filter((port) => !this.#holders.has(printPort(port)))];
    const requested = new Set(service.spec.endpoint.ports.map(requestKey));
    const unused = effective.filter(
      (old) => !requested.has(requestKey(old)) && !requested.has(requestKey({ ...old, publishedPort: 0 })),
    );
    const byTarget = Map.groupBy(before, ({ targetPort }) => targetPort);
    const ports: PortConfig[] = [];
    const given = new Set<string>();
    const free = this.#freePorts(tx, given);
    for (const port of service.spec.endpoint.ports) {
      if (port.publishMode !== PortConfig_PublishMode.INGRESS) {
        ports.push(port);
        given.add(printPort(port));
        continue;
      }
      // If only the target port changes, the published port stays the same for clients.
      const known = (): PortConfig | undefined =>
        byTarget.get(port.targetPort)?.find(chosenLike(port, given)) ?? unused.find(chosenLike(port, given));
      const publishedPort = port.publishedPort || (known()?.publishedPort ?? free(port));
      if (publishedPort === undefined)
        return {
          kind: "waits",
          error: `no free port from ${DYNAMIC.first} to ${DYNAMIC.last} to publish port ${port.targetPort}`,
        };
      const chosen = { ...port, publishedPort };
      const holder = this.#holders.get(printPort(chosen));
      if (holder !== undefined && holder !== service.id)
        return {
          kind: "waits",
          error: `port '${publishedPort}' is already in use by service '${tx.services.get(holder)?.spec.name ?? ""}' (${holder}) as an ingress port`,
        };
      ports.push(chosen);
      given.add(printPort(chosen));
    }
    return { kind: "found", ports };
  }

  /** Returns a function that finds the next free port of a protocol. `given` may grow between calls. */
  #freePorts(tx: ReadTx, given: ReadonlySet<string>): (port: PortConfig) => number | undefined {
    let own: ReadonlySet<string> | undefined;
    const next = new Map<PortConfig["protocol"], number>();
    return ({ protocol }) => {
      own ??= new Set([
        ...reservedPortsOf(tx).map((each) => `${each.port}/${each.protocol}`),
        ...Object.values(routerPorts(tx.clusters.all()[0]?.spec.router)).map((port) => `${port}/tcp`),
      ]);
      for (let publishedPort = next.get(protocol) ?? DYNAMIC.first; publishedPort <= DYNAMIC.last; publishedPort += 1) {
        const key = printPort({ protocol, publishedPort });
        if (own.has(key) || this.#holders.has(key) || this.#requested.has(key) || given.has(key)) continue;
        next.set(protocol, publishedPort);
        return publishedPort;
      }
      return undefined;
    };
  }

  #count(key: string, by: 1 | -1): void {
    const count = (this.#requested.get(key) ?? 0) + by;
    if (count > 0) this.#requested.set(key, count);
    else this.#requested.delete(key);
  }
}

/** A request names its published port or, if that is chosen for it, its target port. */
function requestKey({ protocol, publishedPort, targetPort }: PortConfig): string {
  return publishedPort === 0 ? `${protocol} to ${targetPort}` : `${protocol} from ${publishedPort}`;
}

/** Matches a dynamically assigned port that suits `port` and is not already in `given`. */
function chosenLike(port: PortConfig, given: ReadonlySet<string>): (other: PortConfig) => boolean {
  return (other) =>
    other.publishMode === port.publishMode &&
    other.protocol === port.protocol &&
    other.publishedPort >= DYNAMIC.first &&
    other.publishedPort <= DYNAMIC.last &&
    !given.has(printPort(other));
}

function fixedKeys(ports: readonly PortConfig[]): readonly string[] {
  return ports
    .filter((port) => port.publishMode === PortConfig_PublishMode.INGRESS && port.publishedPort !== 0)
    .map(printPort);
}
