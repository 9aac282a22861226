// The dispatcher's interface to routers for the rest of the leader: their reports, and what they serve.

import { unavailable } from "../../../../proto/base/errors.ts";
import type { RouteStatus_Failure, RouterReport, RouterStatus } from "../../../../proto/gen/routes.ts";
import type { RouterStates } from "../../routing/list.ts";
import type { ReportListener, RouterReports } from "../../routing/reports.ts";
import type { EntryKey } from "./catalog.ts";
import type { RouterWatch } from "./router-watch.ts";

export class Routers implements RouterReports, RouterStates {
  readonly #running: () => RouterWatch | undefined;
  readonly #listeners = new Set<ReportListener>();

  /** `running` returns undefined before the dispatcher starts and after it stops. */
  constructor(running: () => RouterWatch | undefined) {
    this.#running = running;
  }

  /** `report` must have been checked. It is ignored unless the node is a router. */
  take(nodeId: string, report: RouterReport): void {
    if (!this.#watch().take(nodeId, report)) return;
    for (const listener of this.#listeners) listener(nodeId, report);
  }

  subscribe(listener: ReportListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Undefined while the dispatcher is not running. The methods of RouterStates throw then, and a pass must not throw.
   */
  whileRunning(): RouterStates | undefined {
    return this.#running() && this;
  }

  routerIds(): readonly string[] {
    return (this.#running()?.live() ?? []).map(({ id }) => id);
  }

  async untilCertificateServed(certificateId: string, signal: AbortSignal): Promise<readonly string[]> {
    return this.#watch().untilCertificateServed(certificateId, signal);
  }

  statuses(): readonly RouterStatus[] {
    return this.#watch().statuses();
  }

  pendingNodeIds({ certificateIds, routeId }: Parameters<RouterStates["pendingNodeIds"]>[0]): readonly string[] {
    return this.#watch().pending([`route/${routeId}`, ...certificateIds.map((id): EntryKey => `certificate/${id}`)]);
  }

  failures(routeId: string): readonly RouteStatus_Failure[] {
    return this.#watch().failures(routeId);
  }

  #watch(): RouterWatch {
    const watch = this.#running();
    if (watch === undefined) throw unavailable("the manager is starting or stopping");
    return watch;
  }
}
