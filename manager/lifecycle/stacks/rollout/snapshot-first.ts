// The first step of a deployment: the snapshots of the stack's volumes, before it changes anything.

import { normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { Action, StepState } from "../../../../proto/model/service/stack.ts";
import { isTakingSnapshots } from "../../../mechanisms/volumes/release-holds.ts";
import { beginSnapshots } from "../data/snapshots.ts";
import { releaseIdOf } from "../releases/deploy.ts";
import { type Turn, write } from "./turn.ts";

/** Begins them if necessary, and returns whether the deployment must wait. */
export function awaitsSnapshots(turn: Turn): boolean {
  const { deployment, tx } = turn;
  const changes = turn.steps().filter(({ action }) => action !== Action.KEEP);
  if (changes.length === 0 || changes.some(({ state }) => state !== StepState.WAITING)) return false;
  const release = tx.stackVersions.get(releaseIdOf(deployment.id));
  if (release !== undefined && release.snapshots === undefined) {
    const planned = changes.flatMap(({ objectId: id, service }) =>
      service === undefined ? [] : { id, spec: normalizeServiceSpec(service) },
    );
    write(turn, () => beginSnapshots(turn, release, planned));
  }
  return isTakingSnapshots(tx, deployment.stack);
}
