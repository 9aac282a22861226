// What holds for the releases of every stack.

import assert from "node:assert/strict";
import { liveRevisions, releasesOf, stateOf } from "../../../manager/lifecycle/stacks/releases/history.ts";
import { isChanging } from "../../../manager/lifecycle/stacks/project/record.ts";
import { revisionsIn } from "../../../manager/persistence/store/revisions.ts";
import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { Outcome } from "../../../proto/model/service/stack-versions.ts";

/** After every commit: numbers rise, and a completed release has all of its services. */
export function assertReleasesWhole(view: ReadTx): void {
  for (const release of view.stackVersions.all()) {
    const { id, number, outcome, sequence, services, stack } = release;
    for (const other of view.stackVersions.byStack(stack))
      assert.ok(
        other.id === id || other.number < number === other.sequence < sequence,
        `release ${number} of ${stack} is out of order`,
      );
    if (outcome === Outcome.COMPLETE)
      assert.equal(
        revisionsIn(view, release).size,
        services.length,
        `release ${number} of ${stack} has lost a service`,
      );
  }
}

/** Once the leader is idle: no change is unrecorded, and no revision is left over. */
export function whyReleasesUnsettled(view: ReadTx, stack: string): string | undefined {
  const live = liveRevisions(view, stack);
  if (live.length > 0 && !isChanging(view, stack) && releasesOf(view, stack)[0]?.state !== stateOf(live))
    return `the last change to ${stack} is in no release`;
  const left = view.revisions
    .all()
    .find(
      ({ id, serviceId }) =>
        view.services.get(serviceId) === undefined && view.stackVersions.byRevision(id).length === 0,
    );
  return left && `revision ${left.number} of ${left.spec.name} belongs to no service and no release`;
}
