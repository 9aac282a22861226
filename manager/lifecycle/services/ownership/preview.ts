// Confines a preview, which is a stack with an expiry. A preview is usually production's file deployed under another
// name, so nothing in the file can declare an exception. Whatever it writes to or creates must have the stack's name in
// its own name, which also keeps it apart from stacks that are deployed later.

import { type SwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { includesStackName } from "../../../../proto/model/service/stack-name.ts";
import { Action, type NormalizedStep, StepKind, stepTitle } from "../../../../proto/model/service/stack.ts";
import { liveService } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { belongsTo } from "./stack-members.ts";
import { type Claim, claimsOf } from "./claims.ts";
import { type Neighbors, accessesOf, addedAccesses, isOwnVolume, ownerTitle, writesWithin } from "./neighbors.ts";
import { sharedNetwork } from "./preview-names.ts";

type Spec = NormalizedServiceSpec;

export function checkPreview(neighbors: Neighbors, specs: readonly Spec[]): void {
  const { others, stack } = neighbors;
  const theirs = others.flatMap(accessesOf);
  for (const access of addedAccesses(neighbors, specs)) {
    const { key, mount, spec } = access;
    // Even a reader creates a volume that is not external, and then owns it.
    const isClaimed = !mount.readOnly || (isOwnVolume(access) && mount.volumeOptions["device"] === undefined);
    if (isClaimed && !includesStackName(key, stack))
      throw refusal(
        `service ${spec.name}`,
        `other stacks could use ${key}: use a volume without a fixed name, put ${stack} in the name or path, or mount it read-only, as an external volume if it is one`,
      );
    // Containing the stack's name is not enough: a stack that is named after a branch, such as "db" or "data", finds
    // its name in production's paths. So the path must not hold one that another service writes to.
    const writer = theirs.find((each) => writesWithin(each, access));
    if (writer !== undefined)
      throw refusal(
        `service ${spec.name}`,
        `${ownerTitle(writer.spec)} writes to ${writer.key}: choose another path or stack name, or mount it read-only`,
      );
  }
  checkClaims(neighbors, specs);
  for (const spec of specs) checkAliases(neighbors, spec);
}

/** Checks the networks, secrets and configs of a preview's deploy. Throws FailedPrecondition. */
export function checkPreviewSteps(view: ReadTx, stack: string, steps: readonly NormalizedStep[]): void {
  for (const step of steps) {
    if (step.kind !== StepKind.SERVICE && step.action === Action.CREATE && !includesStackName(step.name, stack))
      throw refusal(
        stepTitle(step),
        `other stacks could need that name: remove its "name" from the file, or declare it as external`,
      );
    const user = step.kind === StepKind.SERVICE ? liveService(view, step.objectId)?.spec : undefined;
    if (user !== undefined && !belongsTo(user, stack))
      throw refusal(
        stepTitle(step),
        `${ownerTitle(user)} uses a secret or config that this deploy changes: give it one of its own first`,
      );
  }
}

/**
 * Throws for a new host, port or Traefik name that lacks the stack's name. One that has it is still rejected if another
 * service uses it, because a stack that is named after a branch, such as "api", may find its name in production's
 * hosts.
 */
function checkClaims({ others, own, stack }: Neighbors, specs: readonly Spec[]): void {
  const had = own.flatMap(claimsOf);
  const isAdded = ({ key, selector, title }: Claim): boolean =>
    !includesStackName(selector ?? "", stack) &&
    !had.some((each) => each.key === key && each.title === title && each.selector === selector);
  const added = specs.flatMap((spec) => claimsOf(spec).flatMap((claim) => (isAdded(claim) ? { ...claim, spec } : [])));
  if (added.length === 0) return;
  const owners = new Map(others.flatMap((other) => claimsOf(other).map(({ key }) => [key, other] as const)));
  for (const { key, kind, name, spec, title } of added) {
    const [other, isNamed] = [owners.get(key), includesStackName(name, stack)];
    if (other === undefined && isNamed) continue;
    const problem = other === undefined ? `other stacks could need ${title}` : `${ownerTitle(other)} needs ${title}`;
    const fix = {
      route: `put ${stack} in its host or path`,
      port: "leave out the published port to get a free one, or use a route",
      traefik: `put ${stack} in the names of the routers and services, and in each rule's hosts or path (a variable in a label's name needs the list form, - NAME=VALUE)`,
    }[kind];
    throw refusal(`service ${spec.name}`, `${problem}: ${isNamed ? "choose another stack name" : fix}`);
  }
}

/**
 * Throws for a new alias on a shared network that lacks the stack's name. A deploy has already dropped those
 * (preview-names.ts), so they come from `service create` and `service update`.
 */
function checkAliases({ own, stack, view }: Neighbors, spec: Spec): void {
  const before = own.find(({ name }) => name === spec.name)?.task.networks ?? [];
  for (const { aliases, target } of spec.task.networks) {
    const network = sharedNetwork(view, { stack, target });
    const had = before.find((each) => each.target === network?.id)?.aliases ?? [];
    const alias = aliases.find((each) => !had.includes(each) && !includesStackName(each, stack));
    if (network !== undefined && alias !== undefined)
      throw refusal(
        `service ${spec.name}`,
        `other stacks on network ${network.spec.name} could use the name ${alias}: put ${stack} in the alias`,
      );
  }
}

function refusal(subject: string, problem: string): SwarmError {
  return preconditionError(`${subject}: a stack that expires must not affect others, and ${problem}`);
}
