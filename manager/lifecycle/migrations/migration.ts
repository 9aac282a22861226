// Describes one migration of the cluster's state. list.ts has them all, and run.ts applies them.

import { equalValues } from "../../../proto/base/equal.ts";
import type { Risk } from "../../../proto/gen/readiness.ts";
import type { ServiceSpec } from "../../../proto/gen/specs.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../proto/model/objects.ts";
import type { Kind, Objects } from "../../persistence/store/kinds.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/**
 * Returns the object in its new form. Invariant: a second call changes nothing, because a new leader starts over and
 * an older one may have written more objects in the old form meanwhile.
 */
export type Change<T> = (object: T, view: ReadTx) => T;
export type Changes = { readonly [K in Kind]?: Change<Objects[K]> };

export interface Migration {
  /** Names it in logs and errors. */
  readonly name: string;
  /** The level of the release that added it. It never runs on a state that has been migrated to that level. */
  readonly level: number;
  /**
   * - "at once": before a leader does anything else. The previous release must read the result the same way.
   * - "after the upgrade": when the level may rise. Until then, `isMigrated` is false and the old behavior holds.
   */
  readonly when: "at once" | "after the upgrade";
  /** Returns the objects that are still to be created. That happens before `changes`, which may erase their sources. */
  readonly additions?: { readonly [K in Kind]?: (view: ReadTx) => Iterable<Objects[K]> };
  readonly changes: Changes;
  /** The objects that still have the old behavior that it recorded, as warnings of `doctor --cluster`. */
  readonly oldBehavior?: (view: ReadTx) => Iterable<Pick<Risk, "id" | "detail" | "remedy">>;
}

/**
 * Changes every stored service spec, so that neither a rollback nor a deploy in progress brings the old form back.
 * Tasks keep their specs, so the change must not matter to `sameButPlacement`.
 */
export function everyServiceSpec(change: Change<NormalizedServiceSpec>): Changes {
  const ofStep = (stored: ServiceSpec, view: ReadTx): ServiceSpec => {
    const before = normalizeServiceSpec(stored);
    const after = change(before, view);
    return equalValues(before, after) ? stored : after;
  };
  return {
    service: (service, view) => ({
      ...service,
      spec: change(service.spec, view),
      previousSpec: service.previousSpec && change(service.previousSpec, view),
      workingSpec: service.workingSpec && change(service.workingSpec, view),
    }),
    revision: (revision, view) => ({ ...revision, spec: change(revision.spec, view) }),
    deploymentStep: (step, view) => ({
      ...step,
      service: step.service && ofStep(step.service, view),
      specBefore: step.specBefore && ofStep(step.specBefore, view),
      specInterrupted: step.specInterrupted && ofStep(step.specInterrupted, view),
    }),
  };
}
