// What a missing `stack deploy --allow` means for services that already exist: they neither lose a privilege nor
// restart because of a key that earlier deploys ignored.

import { SwarmError } from "../../../proto/base/errors.ts";
import { CONTAINER } from "../../../proto/fields/container.ts";
import { setValue } from "../../../proto/fields/stored.ts";
import type { ContainerSpec, ServiceSpec } from "../../../proto/gen/specs.ts";
import type { StackSpec } from "../../../proto/gen/stacks.ts";
import { normalizeService, normalizeServiceSpec } from "../../../proto/model/objects.ts";
import { type Allowance, PRIVILEGES } from "../../../proto/model/service/privileges.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import type { ConvertedStack } from "../../docker/compose/stack/stack.ts";
import { type Context, warn } from "../context.ts";
import { withRetries } from "./retry.ts";

/** By service name. */
type Deployed = ReadonlyMap<string, ContainerSpec>;

/** Throws FailedPrecondition if the deploy would remove a privilege that the file still requests. */
export async function allowedStack(
  context: Context,
  { spec: stack, withheld }: ConvertedStack,
  allowed: readonly Allowance[] = [],
): Promise<StackSpec> {
  const isSized = (spec: ServiceSpec | undefined): spec is ServiceSpec =>
    !allowed.includes("shm_size") && (spec?.task?.container?.shmBytes ?? 0) > 0;
  if ([...withheld.values()].flat().length === 0 && !stack.services.some(({ spec }) => isSized(spec))) return stack;
  const deployed = await deployedContainers(context, stack.name);
  checkNoneLost(withheld, deployed);
  const services = stack.services.map((service) => {
    const { spec } = service;
    if (!isSized(spec) || deployed.get(spec.name)?.shmBytes !== 0) return service;
    warn(
      context,
      `shm_size is ignored: service ${spec.name} runs without it; deploy once with --allow shm_size to replace its tasks`,
    );
    return { ...service, spec: CONTAINER.set(normalizeServiceSpec(spec), { shmBytes: 0 }) };
  });
  return { ...stack, services };
}

function checkNoneLost(withheld: ConvertedStack["withheld"], deployed: Deployed): void {
  for (const [name, privileges] of withheld) {
    const container = deployed.get(name) ?? CONTAINER.empty;
    const lost = privileges.filter((each) => setValue(CONTAINER.empty, container, PRIVILEGES[each]) !== undefined);
    if (lost.length > 0)
      throw new SwarmError(
        "FailedPrecondition",
        `service ${name} would lose ${lost.join(", ")}: add --allow ${lost.join(",")}, or remove the setting from the file`,
      );
  }
}

async function deployedContainers(context: Context, stack: string): Promise<Deployed> {
  const control = await context.control();
  const filters = [{ key: "label", values: [`${STACK_LABEL}=${stack}`] }];
  const { services } = await withRetries(context, () =>
    collectPages(control.listServices({ filters }, { signal: context.signal })),
  );
  const specs = services.flatMap(({ service }) => (service === undefined ? [] : [normalizeService(service).spec]));
  return new Map(specs.map(({ name, task }) => [name, task.container]));
}
