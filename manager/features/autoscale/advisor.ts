// Holds the samples and load histories of one leader's term, and finds the services whose replicas should change, so
// that the passes run only for those. Like a pass, it is pure: manager/features/autoscale/autoscaler.ts supplies
// samples and time.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { RouterReport } from "../../../proto/gen/routes.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { scalingText } from "../../../proto/model/service/autoscale.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { isServing } from "../../../proto/model/task/state.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { type Decision, decide } from "./decide.ts";
import { LoadHistory } from "./load-history.ts";
import { loadOf, loadText, routerGap, usesTaskUsage } from "./load.ts";
import { Traffic } from "./traffic.ts";
import { TaskUsage } from "./usage.ts";

/** How often `review` must be called while some service is autoscaled. */
export const REVIEW_MS = 1_000;

export class Advisor {
  readonly usage: TaskUsage = new TaskUsage();
  /** IDs of the services that the pass has yet to visit. */
  readonly due: Set<string> = new Set();
  readonly #traffic = new Traffic();
  readonly #serviceIds = new Set<string>();
  /** By service ID. A new revision may have other targets or another load, so it starts a new history. */
  readonly #histories = new Map<string, { readonly revision: number; readonly history: LoadHistory }>();

  /** Whether no service is autoscaled. */
  get isEmpty(): boolean {
    return this.#serviceIds.size === 0;
  }

  /** Call it for every service, and again when one changes. */
  track({ id, pendingDelete, spec }: NormalizedService): void {
    if (spec.autoscale !== undefined && !pendingDelete) this.#serviceIds.add(id);
    else if (this.#serviceIds.delete(id)) this.#histories.delete(id);
  }

  /** Returns whether the passes must run, to start a service for which a request is waiting. */
  takeReport(view: ReadTx, from: { readonly nodeId: string; readonly report: RouterReport }, now: UnixMs): boolean {
    if (this.isEmpty) return false;
    this.#traffic.add(from.nodeId, from.report, { now, serviceIds: this.#serviceIds });
    for (const id of from.report.waitingServiceIds) {
      const service = this.#serviceIds.has(id) ? view.services.get(id) : undefined;
      if (service !== undefined && replicasOf(service.spec) === 0) this.due.add(id);
    }
    return this.due.size > 0;
  }

  /** Records each service's load. Returns whether the passes must run. */
  review(view: ReadTx, routerIds: readonly string[], now: UnixMs): boolean {
    const measured = { traffic: this.#traffic, usage: this.usage, now };
    const samples = { ...measured, routerGap: routerGap(view, routerIds, measured) };
    this.#traffic.prune(this.#serviceIds, now);
    this.usage.prune(now);
    for (const service of this.#services(view)) {
      const { id, revision, spec } = service;
      if (spec.autoscale === undefined) continue;
      const history = this.#historyOf(service) ?? new LoadHistory(spec.autoscale, now);
      this.#histories.set(id, { revision, history });
      history.add(loadOf(view, { id, policy: spec.autoscale }, samples), now);
      if (this.decisionFor(view, service, now)?.replicas !== replicasOf(spec)) this.due.add(id);
    }
    return this.due.size > 0;
  }

  /** Undefined unless the service is autoscaled. */
  decisionFor(view: ReadTx, service: NormalizedService, now: UnixMs): Decision | undefined {
    const { autoscale: policy } = service.spec;
    const replicas = replicasOf(service.spec);
    if (policy === undefined || replicas === undefined || service.pendingDelete) return undefined;
    return decide({ view, service, policy, replicas, now, history: this.#historyOf(service), traffic: this.#traffic });
  }

  /** The lines for `why`: the range, the load, what happens next and the latest change. */
  explain(view: ReadTx, service: NormalizedService, now: UnixMs): readonly string[] {
    const { scaling, spec } = service;
    const decision = this.decisionFor(view, service, now);
    if (decision === undefined || spec.autoscale === undefined) return [];
    const replicas = replicasOf(spec);
    const readings = this.#historyOf(service)?.latest(now)?.readings ?? [];
    const next = decision.replicas === replicas ? decision.reason : `scaling to ${decision.replicas}`;
    return [
      `autoscaled between ${spec.autoscale.min} and ${spec.autoscale.max} replicas, now ${replicas}: ${next}`,
      ...readings.map((reading) => `load: ${loadText(reading)}`),
      ...(scaling === undefined ? [] : [`last scaled ${scalingText(scaling, now)}`]),
    ];
  }

  /** By node ID, the names of the services whose tasks' CPU or memory must be measured there. */
  measuredServices(view: ReadTx): ReadonlyMap<string, ReadonlySet<string>> {
    const byNode = new Map<string, Set<string>>();
    for (const { id, spec } of this.#services(view)) {
      if (spec.autoscale === undefined || !usesTaskUsage(spec.autoscale)) continue;
      for (const { nodeId } of view.tasks.byService(id).filter(isServing))
        byNode.set(nodeId, (byNode.get(nodeId) ?? new Set<string>()).add(spec.name));
    }
    return byNode;
  }

  #services(view: ReadTx): readonly NormalizedService[] {
    return [...this.#serviceIds].flatMap((id) => view.services.get(id) ?? []);
  }

  #historyOf({ id, revision }: NormalizedService): LoadHistory | undefined {
    const known = this.#histories.get(id);
    return known?.revision === revision ? known.history : undefined;
  }
}
