// Confines a preview, which is a stack with an expiry. It is usually production's file under another name, so nothing in
// the file can declare an exception. Whatever it writes to or creates has the stack's name in its own, which also
// protects a stack that is deployed later.

import { type SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { printPort } from "../../../proto/model/network/port.ts";
import { routesOf, siteName, siteNames } from "../../../proto/model/routes/routes.ts";
import { includesStackName } from "../../../proto/model/service/stack-name.ts";
import { Action, type NormalizedStep, StepKind, stepTitle } from "../../../proto/model/service/stack.ts";
import { liveService } from "../../store/lookups.ts";
import type { ReadTx } from "../../store/tx.ts";
import { belongsTo } from "../stack/members.ts";
import { type Neighbors, accessesOf, addedAccesses, isOwnVolume, ownerTitle } from "./neighbors.ts";
import { sharedNetwork } from "./preview-names.ts";
import { traefikClaims } from "./traefik.ts";

type Spec = NormalizedServiceSpec;

export function checkPreview(neighbors: Neighbors, specs: readonly Spec[]): void {
  const { others, stack } = neighbors;
  const written = others.flatMap(accessesOf).filter(({ mount }) => !mount.readOnly);
  for (const access of addedAccesses(neighbors, specs)) {
    const { key, mount, spec } = access;
    // Even a reader creates a volume that is not external, and then owns it.
    const isClaimed = !mount.readOnly || (isOwnVolume(access) && mount.volumeOptions["device"] === undefined);
    if (isClaimed && !includesStackName(key, stack))
      throw refusal(
        `service ${spec.name}`,
        `other stacks could use ${key}: use a volume without a fixed name, put ${stack} in the name or path, or mount it read-only, as an external volume if it is one`,
      );
    // A stack that is named after a branch, such as "db" or "data", finds its name in production's paths.
    const writer = mount.readOnly || !key.includes("/") ? undefined : written.find((each) => each.key === key);
    if (writer !== undefined)
      throw refusal(
        `service ${spec.name}`,
        `${ownerTitle(writer.spec)} writes to ${key}: choose another path or stack name, or mount it read-only`,
      );
  }
  for (const spec of specs) {
    checkRoutes(neighbors, spec);
    checkTraefik(neighbors, spec);
    checkPorts(neighbors, spec);
    checkAliases(neighbors, spec);
  }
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

/** A longer path, or a host that another route covers with a wildcard, would take some of that route's requests. */
function checkRoutes({ others, own, stack }: Neighbors, spec: Spec): void {
  const had = own.flatMap(routesOf).flatMap(siteNames);
  for (const route of routesOf(spec))
    for (const host of route.hosts) {
      const site = siteName(host, route);
      const covers = (other: string): boolean => other === host || other === host.replace(/^[^.]+/, "*");
      const other = others.find((each) => routesOf(each).some(({ hosts }) => hosts.some(covers)));
      if (other !== undefined && !had.includes(site) && !includesStackName(site, stack))
        throw refusal(
          `service ${spec.name}`,
          `route ${site} would take requests from ${ownerTitle(other)}: put ${stack} in its host or path`,
        );
    }
}

function checkTraefik({ others, own, stack }: Neighbors, spec: Spec): void {
  const had = own.flatMap(traefikClaims);
  const added = traefikClaims(spec).filter(
    ({ key, rule }) =>
      !had.some((each) => each.key === key && each.rule === rule) && !includesStackName(rule ?? "", stack),
  );
  if (added.length === 0) return;
  const owners = new Map(others.flatMap((other) => traefikClaims(other).map(({ key }) => [key, other] as const)));
  for (const { key, title } of added) {
    const other = owners.get(key);
    if (other !== undefined)
      throw refusal(
        `service ${spec.name}`,
        `${ownerTitle(other)} also has the Traefik ${title}: put ${stack} in the names of the routers and services, and in each rule's host or path`,
      );
  }
}

/** Two services may publish one port in mode host, but each then keeps the other off its nodes. */
function checkPorts({ others, own }: Neighbors, spec: Spec): void {
  const portsOf = ({ endpoint }: Spec): readonly string[] =>
    endpoint.ports.filter(({ publishedPort }) => publishedPort !== 0).map(printPort);
  const had = own.flatMap(portsOf);
  for (const port of portsOf(spec).filter((each) => !had.includes(each))) {
    const other = others.find((each) => portsOf(each).includes(port));
    if (other !== undefined)
      throw refusal(
        `service ${spec.name}`,
        `${ownerTitle(other)} publishes port ${port}: leave out the published port, or use a route`,
      );
  }
}

/** A deploy has dropped such aliases, so this rejects those from `service create` and `service update`. */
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
