// Connects the router to the leader: passes it the routing part of each network table, and sends its reports.

import { unavailable } from "../proto/base/errors.ts";
import type { NetworkEntry } from "../proto/gen/networks.ts";
import type { RouterEntry, RouterReport } from "../proto/gen/routes.ts";
import { withKeptRoutes } from "./kept-routes.ts";
import type { Connectivity, Router, RoutingTable, SendReport } from "./router/types.ts";

interface Table extends Pick<RoutingTable, "sequence" | "endpoints"> {
  readonly networks: ReadonlyMap<string, NetworkEntry>;
  readonly routing: {
    readonly router: ReadonlyMap<string, RouterEntry>;
    readonly route: RoutingTable["routes"];
    readonly certificate: RoutingTable["certificates"];
  };
}

export class RouterLink {
  readonly #open: (send: SendReport) => Router;
  readonly #openPorts: (ports: readonly number[]) => void;
  #router: Router | undefined;
  #send: SendReport | undefined;
  #last: RoutingTable | undefined;
  /**
   * The leader's sequence starts again with each stream. The router gets it with this added, so that an old table is
   * never mistaken for a new one.
   */
  #offset = 0;

  /** `open` is called once for each cluster that the node joins. `openPorts` opens ports in the host's firewall. */
  constructor(open: (send: SendReport) => Router, openPorts: (ports: readonly number[]) => void = () => undefined) {
    this.#openPorts = openPorts;
    this.#open = open;
  }

  /** Call this before each table stream starts, and with undefined after it ends. */
  connect(send: SendReport | undefined): void {
    this.#send = send;
    this.#offset = this.#last?.sequence ?? 0;
  }

  /** `table` must come from the leader, because a saved one has no routes. */
  take(table: Table): void {
    const [router] = table.routing.router.values();
    const config = router?.opensFirewall === true ? router.config : undefined;
    this.#openPorts(config === undefined ? [] : [config.httpPort, config.httpsPort]);
    if (router === undefined && this.#last !== undefined && this.#last.router === undefined) return;
    const endpoints =
      router === undefined ? [] : table.endpoints.entries().filter(([, { http }]) => http !== undefined);
    // The maps are copied, because the router reads them while later messages arrive.
    const next = {
      sequence: this.#offset + table.sequence,
      router,
      routes: new Map(table.routing.route),
      certificates: new Map(table.routing.certificate),
      endpoints: new Map(endpoints),
      ingressNetworkId: table.networks.values().find(({ ingress }) => ingress)?.id ?? "",
    };
    this.#last = withKeptRoutes(next, this.#last);
    this.#opened().update(this.#last);
  }

  checkHealth(connectivity: Connectivity, signal: AbortSignal): Promise<void> {
    return this.#opened().checkHealth(connectivity, signal);
  }

  /** Fails the health URL, then waits for the cluster's drain delay. */
  async drain(signal: AbortSignal): Promise<void> {
    await this.#router?.drain(signal);
  }

  /** Without `remove`, HAProxy keeps running. */
  async stop(options: { readonly remove: boolean }, signal: AbortSignal): Promise<void> {
    // An earlier daemon may have left HAProxy running.
    const router = options.remove ? this.#opened() : this.#router;
    if (options.remove) this.#openPorts([]);
    this.#router = undefined;
    this.#last = undefined;
    await router?.stop(options, signal);
  }

  #opened(): Router {
    return (this.#router ??= this.#open((report, signal) => this.#report(report, signal)));
  }

  async #report(report: RouterReport, signal: AbortSignal): Promise<void> {
    if (this.#send === undefined) throw unavailable("no manager is connected");
    await this.#send({ ...report, appliedSequence: Math.max(0, report.appliedSequence - this.#offset) }, signal);
  }
}
