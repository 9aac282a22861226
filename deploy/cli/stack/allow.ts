// What a missing `stack deploy --allow` means: existing services neither lose a privilege nor restart because of a
// setting that earlier deploys ignored, and such a setting does not fail a deploy while a manager is too old for it.

import { SwarmError } from "../../../proto/base/errors.ts";
import { CONTAINER } from "../../../proto/fields/container.ts";
import { setValue } from "../../../proto/fields/stored.ts";
import type { ContainerSpec, ServiceSpec } from "../../../proto/gen/specs.ts";
import type { StackService, StackSpec } from "../../../proto/gen/stacks.ts";
import { normalizeService, normalizeServiceSpec } from "../../../proto/model/objects.ts";
import { PRIVILEGES, type Privilege } from "../../../proto/model/service/privileges.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { USERNS_HOST, USERNS_PRIVATE } from "../../../proto/model/task/userns.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import type { ConvertedStack } from "../../docker/compose/stack/stack.ts";
import { type Context, warn } from "../context.ts";
import type { Consent } from "./consent.ts";
import { type NewerSetting, newerSettings } from "./newer-settings.ts";
import { areManagersUpgraded } from "./older-managers.ts";
import { withRetries } from "./retry.ts";

/** By service name. */
type Deployed = ReadonlyMap<string, ContainerSpec>;

/** Throws FailedPrecondition if the deploy would remove a privilege that the file still requests. */
export async function allowedStack(
  context: Context,
  { spec: stack, withheld }: ConvertedStack,
  allowed: readonly Consent[] = [],
): Promise<StackSpec> {
  const pending = (spec: ServiceSpec | undefined, had?: ContainerSpec): readonly NewerSetting[] =>
    newerSettings(spec?.task?.container ?? CONTAINER.empty, had).filter(
      ({ allowance }) => !allowed.includes(allowance),
    );
  const hasPending = stack.services.some(({ spec }) => pending(spec).length > 0);
  if ([...withheld.values()].flat().length === 0 && !hasPending) return stack;
  const deployed = await deployedContainers(context, stack.name);
  checkNoneLost(withheld, deployed);
  const confined = stack.services.map((service) => withKeptUserns(service, { withheld, deployed }));
  if (!hasPending) return { ...stack, services: confined };
  const isUpgraded = await withRetries(context, () => areManagersUpgraded(context));
  const services = confined.map((service) => {
    const { spec } = service;
    const ignored = pending(spec, deployed.get(spec?.name ?? "")).filter(({ isApplied }) => !(isApplied ?? isUpgraded));
    if (spec === undefined || ignored.length === 0) return service;
    const whole = normalizeServiceSpec(spec);
    const first = isUpgraded ? "" : "upgrade all managers, then ";
    for (const { allowance, title } of ignored)
      warn(
        context,
        `${title} is ignored: service ${spec.name} runs without it; ${first}deploy once with --allow ${allowance} to replace its tasks`,
      );
    const container = ignored.reduce((rest, { without }) => without(rest), whole.task.container);
    return { ...service, spec: { ...whole, task: { ...whole.task, container } } };
  });
  return { ...stack, services };
}

/** An ignored `userns_mode: host` must not take a service out of its user namespace. */
function withKeptUserns(
  service: StackService,
  { deployed, withheld }: Pick<ConvertedStack, "withheld"> & { readonly deployed: Deployed },
): StackService {
  const spec = normalizeServiceSpec(service.spec);
  const usernsMode = deployed.get(spec.name)?.usernsMode;
  if (usernsMode !== USERNS_PRIVATE || withheld.get(spec.name)?.includes("userns") !== true) return service;
  return { ...service, spec: { ...spec, task: { ...spec.task, container: { ...spec.task.container, usernsMode } } } };
}

function checkNoneLost(withheld: ConvertedStack["withheld"], deployed: Deployed): void {
  for (const [name, privileges] of withheld) {
    const container = deployed.get(name) ?? CONTAINER.empty;
    const has = (each: Privilege): boolean =>
      each === "userns"
        ? container.usernsMode === USERNS_HOST
        : setValue(CONTAINER.empty, container, PRIVILEGES[each]) !== undefined;
    const lost = privileges.filter(has);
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
