// An index from host names to the services whose routes have them, and the source that those routes choose.

import { type RouteConfig, RouteConfig_Tls as Tls } from "../../../../proto/gen/route-specs.ts";
import { certificateSource } from "../../../../proto/model/routes/certificates.ts";
import { routesOf } from "../../../../proto/model/routes/routes.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { acmeOf } from "./origin.ts";
import { CLUSTER, clusterRoutes } from "./own.ts";

export interface Claim {
  /** A service's ID, or CLUSTER. */
  readonly owner: string;
  readonly route: RouteConfig;
  /** TLS_NONE if the route has TLS_AUTO and ACME cannot serve it. */
  readonly source: Tls;
}

/** A host has one certificate. If its routes disagree, the first of these sources wins. */
const PRECEDENCE: readonly Tls[] = [Tls.SECRET, Tls.INTERNAL, Tls.ACME, Tls.NONE];

export class Claims {
  readonly #hostsByOwner = new Map<string, readonly string[]>();
  readonly #ownersByHost = new Map<string, Set<string>>();

  hosts(): Iterable<string> {
    return this.#ownersByHost.keys();
  }

  /** Reads the owner's routes again. Returns the hosts that it had or has. */
  refresh(view: ReadTx, owner: string): readonly string[] {
    const before = this.#hostsByOwner.get(owner) ?? [];
    const after = tlsRoutes(view, owner).flatMap(({ hosts }) => hosts);
    for (const host of before) {
      const owners = this.#ownersByHost.get(host);
      owners?.delete(owner);
      if (owners?.size === 0) this.#ownersByHost.delete(host);
    }
    for (const host of after) this.#ownersByHost.set(host, (this.#ownersByHost.get(host) ?? new Set()).add(owner));
    if (after.length === 0) this.#hostsByOwner.delete(owner);
    else this.#hostsByOwner.set(owner, after);
    return [...before, ...after];
  }

  /** The deciding claim comes first. The order is the same for every leader. */
  on(view: ReadTx, host: string): readonly Claim[] {
    const acme = acmeOf(view);
    return [...(this.#ownersByHost.get(host) ?? [])]
      .sort()
      .flatMap((owner) =>
        tlsRoutes(view, owner)
          .filter(({ hosts }) => hosts.includes(host))
          .map((route) => ({ owner, route, source: certificateSource(route, host, acme) })),
      )
      .sort((a, b) => PRECEDENCE.indexOf(a.source) - PRECEDENCE.indexOf(b.source));
  }
}

function tlsRoutes(view: ReadTx, owner: string): readonly RouteConfig[] {
  const service = view.services.get(owner);
  const routes = service === undefined || service.pendingDelete ? [] : routesOf(service.spec);
  return (owner === CLUSTER ? clusterRoutes(view) : routes).filter(({ tls }) => tls !== Tls.NONE);
}
