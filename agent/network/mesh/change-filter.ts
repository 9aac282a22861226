// Detects whether a network table change can affect published ports. Most changes concern services and tasks that are
// not on the ingress network. Pure.

import type { NetworkTable, TableChanges } from "../component.ts";
import { ChangeTracker } from "../table/change-tracker.ts";

export class MeshChangeFilter {
  readonly #seen = {
    endpoints: new ChangeTracker("endpoints"),
    networks: new ChangeTracker("networks"),
    nodes: new ChangeTracker("nodes"),
    services: new ChangeTracker("services"),
  };

  /** `changes` are those since the last call. */
  has(table: NetworkTable, changes: TableChanges): boolean {
    const nodes = this.#seen.nodes.follow(table, changes);
    const networks = this.#seen.networks.follow(table, changes);
    const services = this.#seen.services.follow(table, changes);
    const endpoints = this.#seen.endpoints.follow(table, changes);
    if (nodes.length + networks.length > 0) return true;
    const isPublished = services.some(({ before, after }) =>
      [before, after].some((service) => service !== undefined && service.ports.length > 0),
    );
    if (isPublished || endpoints.length === 0) return isPublished;
    const ingress = new Set([...table.networks.values()].flatMap((each) => (each.ingress ? [each.id] : [])));
    return endpoints.some(({ before, after }) =>
      [before, after].some((endpoint) => endpoint?.addresses.some(({ networkId }) => ingress.has(networkId))),
    );
  }
}
