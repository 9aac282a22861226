// Keeps a permanent stack from using the paths, hosts and ports that a preview (a stack with an expiry) holds. A
// preview may take only names that contain its own, but they can still collide: a preview named after a branch, such as
// "data", may match production's names, and a stack that was given an expiry later keeps all that it had.

import { type SwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { includesStackName } from "../../../../proto/model/service/stack-name.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { expiryOf } from "./stack-expiry.ts";
import { claimsOf } from "./claims.ts";
import { type Neighbors, accessesOf, addedAccesses, writesWithin } from "./neighbors.ts";

/** Throws FailedPrecondition. */
export function checkNotHeld(neighbors: Neighbors, specs: readonly NormalizedServiceSpec[]): void {
  const { others, own, view } = neighbors;
  if (view.expirations.count() === 0) return;
  const writes = addedAccesses(neighbors, specs);
  const had = new Set(own.flatMap(claimsOf).map(({ key }) => key));
  const claims = specs.flatMap((spec) =>
    claimsOf(spec).flatMap((each) => (had.has(each.key) ? [] : { ...each, spec })),
  );
  if (writes.length + claims.length === 0) return;
  for (const other of others) {
    const preview = other.labels[STACK_LABEL];
    if (preview === undefined || expiryOf(view, preview) === undefined) continue;
    const write = writes.find((each) => accessesOf(other).some((theirs) => writesWithin(each, theirs)));
    if (write !== undefined) throw refusal(write.spec, { preview, title: write.key });
    const held = claimsOf(other).filter(({ selector = "" }) => !includesStackName(selector, preview));
    const claim = claims.find(({ key }) => held.some((each) => each.key === key));
    if (claim !== undefined) throw refusal(claim.spec, { preview, title: claim.title });
  }
}

function refusal(
  { name }: NormalizedServiceSpec,
  { preview, title }: Readonly<Record<"preview" | "title", string>>,
): SwarmError {
  return preconditionError(
    `service ${name}: preview ${preview} holds ${title}: remove it with "tsswarm stack expire ${preview}", or keep it for good by deploying it with --expires never`,
  );
}
