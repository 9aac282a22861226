// Sets the number of replicas of autoscaled services. It changes nothing else in them and creates no revision, so
// rollbacks and updates in progress are unaffected.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { withReplicaCount } from "../../../proto/model/service/autoscale.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { type Pass, type StepResult, visit } from "../../mechanisms/passes/pass.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import type { Advisor } from "./advisor.ts";

export class AutoscalePass implements Pass {
  readonly name = "autoscale";
  readonly #advisor: Advisor;

  constructor(advisor: Advisor) {
    this.#advisor = advisor;
  }

  /**
   * Revisits a service that has just been scaled to 0, because a request may have arrived while that was being
   * committed.
   */
  observe({ kind, object }: StoreEvent): void {
    if (kind === "service" && object.spec.autoscale !== undefined && replicasOf(object.spec) === 0)
      this.#advisor.due.add(object.id);
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    return visit(tx, this.#advisor.due, (id) => this.#service(tx, id, { now, limit })) ? null : now;
  }

  #service(tx: WriteTx, id: string, { limit, now }: { readonly now: UnixMs; readonly limit: number }): StepResult {
    const service = tx.services.get(id);
    const decision = service && this.#advisor.decisionFor(tx, service, now);
    if (service === undefined || decision === undefined) return 0;
    const { reason, replicas: to } = decision;
    const { revision, spec } = service;
    const from = replicasOf(spec) ?? to;
    if (from === to) return 1;
    const scaling = { atMs: now, from, to, reason, revision, sinceVersion: sinceVersion(service) };
    const scaled = { ...service, spec: withReplicaCount(spec, to), scaling };
    if (!tx.fits(limit, [scaled])) return "full";
    tx.services.update(scaled);
    return 1;
  }
}

/**
 * The version since which only the autoscaler has changed the spec, or 0 if that is unknown. `meta.version` is negative
 * while a change to the service is uncommitted.
 */
function sinceVersion({ meta, revision, scaling }: NormalizedService): number {
  const earlier = scaling?.revision === revision ? scaling.sinceVersion : 0;
  return earlier > 0 ? earlier : Math.max(0, meta.version);
}
