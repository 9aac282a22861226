// Connects the router to the leader: passes it the routing part of each network table, and sends its reports.

import { unavailable } from "../proto/base/errors.ts";
import type { NetworkEntry } from "../proto/gen/networks.ts";
import type { RouterEntry, RouterReport } from "../proto/gen/routes.ts";
import { withKeptRoutes } from "./kept-routes.ts";
import type { Connectivity, PortsListener, Router, RoutingTable, SendReport } from "./router/types.ts";

interface Table extends Pick<RoutingTable, "sequence" | "endpoints"> {
  readonly networks: ReadonlyMap<string, NetworkEntry>;
  readonly routing: {
    readonly router: ReadonlyMap<string, RouterEntry>;
    readonly route: RoutingTable["routes"];
    readonly certificate: RoutingTable["certificates"];
  };
}

type OpenRouter = (send: SendReport, onPorts: PortsListener) => Router;

export class RouterLink {
  readonly #open: OpenRouter;
  readonly #openPorts: (ports: readonly number[]) => void;
  #router: Router | undefined;
  #send: SendReport | undefined;
  #last: RoutingTable | undefined;
  #opensFirewall = false;
  /** Undefined until the router has checked them. */
  #ports: readonly number[] | undefined;
  /**
   * The leader's sequence starts again with each stream. The router gets it with this added, so that an old table is
   * never mistaken for a new one.
   */
  #offset = 0;

  /** `open` is called once for each cluster that the node joins. `openPorts` opens ports in the host's firewall. */
  constructor(open: OpenRouter, openPorts: (ports: readonly number[]) => void = () => undefined) {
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
    if (router === undefined) this.#ports = undefined;
    this.#opensFirewall = router?.opensFirewall === true;
    this.#followPorts();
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
    this.#opensFirewall = false;
    this.#ports = undefined;
    if (options.remove) this.#followPorts();
    this.#router = undefined;
    this.#last = undefined;
    await router?.stop(options, signal);
  }

  #opened(): Router {
    return (this.#router ??= this.#open(
      (report, signal) => this.#report(report, signal),
      (ports) => {
        // A daemon that stops leaves HAProxy running, and its ports open.
        if (this.#router === undefined) return;
        this.#ports = ports;
        this.#followPorts();
      },
    ));
  }

  /** A port that the router cannot take stays closed, because the firewall may be hiding the program that has it. */
  #followPorts(): void {
    const ports = this.#opensFirewall ? this.#ports : [];
    if (ports !== undefined) this.#openPorts(ports);
  }

  async #report(report: RouterReport, signal: AbortSignal): Promise<void> {
    if (this.#send === undefined) throw unavailable("no manager is connected");
    await this.#send({ ...report, appliedSequence: Math.max(0, report.appliedSequence - this.#offset) }, signal);
  }
}
