// What a missing `stack deploy --allow` means for existing services: they neither lose a privilege nor gain one.

import { preconditionError } from "../../../../proto/base/errors.ts";
import type { StackService, StackSpec } from "../../../../proto/gen/stacks.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { privilegesIn } from "../../../../proto/model/service/stack-settings.ts";
import { USERNS_PRIVATE } from "../../../../proto/model/task/userns.ts";
import type { ConvertedStack } from "../../../docker/compose/stack/stack.ts";
import type { OperationClient } from "../../operation.ts";
import { deployedServices } from "./deployed.ts";

/** By service name. */
type Deployed = ReadonlyMap<string, NormalizedServiceSpec>;

/** Throws FailedPrecondition if the deploy would remove a privilege that the file still requests. */
export async function allowedStack(
  client: OperationClient,
  { spec: stack, withheld }: ConvertedStack,
): Promise<StackSpec> {
  if ([...withheld.values()].flat().length === 0) return stack;
  const current = await deployedServices(client, stack.name);
  const deployed = new Map(current.map(({ spec }) => [spec.name, spec]));
  checkNoneLost(withheld, deployed);
  return { ...stack, services: stack.services.map((service) => withKeptUserns(service, { withheld, deployed })) };
}

/** An ignored `userns_mode: host` must not take a service out of its user namespace. */
function withKeptUserns(
  service: StackService,
  { deployed, withheld }: Pick<ConvertedStack, "withheld"> & { readonly deployed: Deployed },
): StackService {
  const spec = normalizeServiceSpec(service.spec);
  const usernsMode = deployed.get(spec.name)?.task.container.usernsMode;
  if (usernsMode !== USERNS_PRIVATE || withheld.get(spec.name)?.includes("userns") !== true) return service;
  return { ...service, spec: { ...spec, task: { ...spec.task, container: { ...spec.task.container, usernsMode } } } };
}

function checkNoneLost(withheld: ConvertedStack["withheld"], deployed: Deployed): void {
  for (const [name, privileges] of withheld) {
    const spec = deployed.get(name);
    const lost = spec === undefined ? [] : privilegesIn(spec).filter((each) => privileges.includes(each));
    if (lost.length > 0)
      throw preconditionError(
        `service ${name} would lose ${lost.join(", ")}: add --allow ${lost.join(",")}, or remove the setting from the file`,
      );
  }
}
