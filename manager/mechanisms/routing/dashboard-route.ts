// Tells a manager's daemon whether the team dashboard has a route, from this manager's copy of the state.

import { defined } from "../../../proto/base/assert.ts";
import { routerPorts } from "../../../proto/model/routes/defaults.ts";
import type { TlsIdentity } from "../../../proto/rpc/tls.ts";
import { dashboardKeys } from "../ca/dashboard-keys.ts";
import type { Store } from "../../persistence/store/store.ts";

export class DashboardRoute {
  readonly #store: Pick<Store, "subscribe" | "view">;

  constructor(store: Pick<Store, "subscribe" | "view">) {
    this.#store = store;
  }

  /** Empty without a route. Those on port 443 are for routers on another port behind a load balancer. */
  origins(): readonly string[] {
    const config = this.#store.view().clusters.all()[0]?.spec.router;
    const hosts = config?.dashboard?.hosts ?? [];
    const ports = new Set([routerPorts(config).httpsPort, 443]);
    return [...ports].flatMap((port) => hosts.map((host) => new URL(`https://${host}:${port}`).origin));
  }

  /** Changes whenever `identity` does. */
  rootDigest(): string | undefined {
    return this.#store.view().clusters.all()[0]?.rootCa.caDigest;
  }

  /** The identity that the dashboard presents to routers. */
  async identity(): Promise<TlsIdentity> {
    const root = defined(this.#store.view().clusters.all()[0]?.rootCa, "a cluster with a route has a root CA");
    return (await dashboardKeys(root)).manager;
  }

  /** Calls the listener when the origins or the identity may have changed. Returns a function that unsubscribes. */
  subscribe(listener: () => void): () => void {
    return this.#store.subscribe(({ events }) => {
      if (events.some(({ kind }) => kind === "cluster")) listener();
    });
  }
}
