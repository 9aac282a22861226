// What a missing `stack deploy --allow` means: existing services neither lose a privilege nor restart because of a
// setting that earlier deploys ignored, and such a setting does not fail a deploy while a manager is too old for it.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { CONTAINER } from "../../../../proto/fields/container.ts";
import { setValue } from "../../../../proto/fields/stored.ts";
import type { ContainerSpec, Mount, ServiceSpec } from "../../../../proto/gen/specs.ts";
import type { StackService, StackSpec } from "../../../../proto/gen/stacks.ts";
import { type NormalizedTaskSpec, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { type Allowance, PRIVILEGES, type Privilege } from "../../../../proto/model/service/privileges.ts";
import { USERNS_HOST, USERNS_PRIVATE } from "../../../../proto/model/task/userns.ts";
import type { ConvertedStack } from "../../../docker/compose/stack/stack.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { deployedServices } from "./deployed.ts";
import type { Consent } from "./consent.ts";
import { areManagersUpgraded } from "./older-managers.ts";

/** By service name. */
type Deployed = ReadonlyMap<string, ContainerSpec>;

/** Throws FailedPrecondition if the deploy would remove a privilege that the file still requests. */
export async function allowedStack(
  client: OperationClient,
  { allowed, spec: stack, withheld }: ConvertedStack & { readonly allowed: readonly Consent[] },
  onProgress: OnProgress,
): Promise<StackSpec> {
  const pending = (spec: ServiceSpec | undefined, had?: ContainerSpec): readonly NewerSetting[] =>
    newerSettings(spec?.task?.container ?? CONTAINER.empty, had).filter(
      ({ allowance }) => !allowed.includes(allowance),
    );
  const hasPending = stack.services.some(({ spec }) => pending(spec).length > 0);
  if ([...withheld.values()].flat().length === 0 && !hasPending) return stack;
  const current = await deployedServices(client, stack.name);
  const deployed = new Map(current.map(({ spec }) => [spec.name, spec.task.container]));
  checkNoneLost(withheld, deployed);
  const confined = stack.services.map((service) => withKeptUserns(service, { withheld, deployed }));
  if (!hasPending) return { ...stack, services: confined };
  const isUpgraded = await areManagersUpgraded(client);
  const services = confined.map((service) => {
    const { spec } = service;
    const ignored = pending(spec, deployed.get(spec?.name ?? "")).filter(({ isApplied }) => !(isApplied ?? isUpgraded));
    if (spec === undefined || ignored.length === 0) return service;
    const whole = normalizeServiceSpec(spec);
    const first = isUpgraded ? "" : "upgrade all managers, then ";
    for (const { allowance, title } of ignored)
      onProgress({
        kind: "warning",
        message: `${title} is ignored: service ${spec.name} runs without it; ${first}deploy once with --allow ${allowance} to replace its tasks`,
      });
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
      throw preconditionError(
        `service ${name} would lose ${lost.join(", ")}: add --allow ${lost.join(",")}, or remove the setting from the file`,
      );
  }
}

type Container = NormalizedTaskSpec["container"];

/** A setting that releases before 0.3.0 ignored. */
interface NewerSetting {
  readonly allowance: Allowance;
  readonly title: string;
  /** Whether the deployed service has such a setting. Undefined if the service or the mount is new. */
  readonly isApplied: boolean | undefined;
  readonly without: (container: Container) => Container;
}

function newerSettings(requested: ContainerSpec, deployed: ContainerSpec | undefined): readonly NewerSetting[] {
  const shm: NewerSetting = {
    allowance: "shm_size",
    title: "shm_size",
    isApplied: deployed === undefined ? undefined : deployed.shmBytes > 0,
    without: (container) => ({ ...container, shmBytes: 0 }),
  };
  const ofMounts = requested.mounts.filter(hasOptions).map((mount) => mountOptions(mount, deployed));
  return requested.shmBytes > 0 ? [shm, ...ofMounts] : ofMounts;
}

function mountOptions({ target, type }: Mount, deployed: ContainerSpec | undefined): NewerSetting {
  const isSame = (mount: Mount): boolean => mount.target === target && mount.type === type;
  const plain = (mount: Mount): Mount =>
    isSame(mount) ? { ...mount, tmpfsOptions: [], bindReadOnlyNonRecursive: false } : mount;
  const had = deployed?.mounts.find(isSame);
  return {
    allowance: "mount_options",
    title: `an option of mount ${target}`,
    isApplied: had === undefined ? undefined : hasOptions(had),
    without: (container) => ({ ...container, mounts: container.mounts.map(plain) }),
  };
}

function hasOptions({ bindReadOnlyNonRecursive, tmpfsOptions }: Mount): boolean {
  return bindReadOnlyNonRecursive || tmpfsOptions.length > 0;
}
