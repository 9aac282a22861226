// Completes a deployer's service spec with the settings that confine it, so that ordinary files need no changes. This
// is a convenience: the allow-list rejects a spec that lacks them.

import { unlessInvalid } from "../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { type Mount, Mount_Type, type ServiceSpec } from "../../../proto/gen/specs.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../proto/model/objects.ts";
import { USERNS_PRIVATE } from "../../../proto/model/task/userns.ts";
import { isGranted } from "../../../proto/model/users/grants.ts";
import { NOT_ON_MANAGERS } from "../../../proto/model/users/needs.ts";
import { denied, ownsStack } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { withKeptSettings } from "../../../proto/model/service/kept-settings.ts";
import { HOST_DRIVER } from "../../../proto/model/network/driver.ts";
import { serviceKeyOf } from "../../../proto/model/network/discovery.ts";
import { earlierVolumeMounts } from "../../lifecycle/services/mounts.ts";
import { USERNS_ADDED } from "../../lifecycle/stacks/plan/required-userns.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { avoidsManagers } from "./limits.ts";
import { stackOfVolume } from "./mount-rules.ts";
import { StackNames } from "../../lifecycle/users/stack-names.ts";
import { dnsNamesOn } from "./network-rules.ts";
import { stackOf } from "./review.ts";
import { isReduction } from "./service-change.ts";
import { declaredMounts } from "../../../proto/model/volume/anonymous.ts";

export interface Confinement {
  readonly view: ReadTx;
  readonly user: NormalizedUser;
  /** The service's current spec. */
  readonly before: NormalizedServiceSpec | undefined;
  /** A deploy's plan adds the user namespace to the existing services that it changes. */
  readonly isInDeploy?: boolean;
}

export interface Confined {
  readonly spec: ServiceSpec | undefined;
  readonly warnings: readonly WarningText[];
}

export function confine(sent: ServiceSpec | undefined, confinement: Confinement): Confined {
  const { before, isInDeploy = false, user, view } = confinement;
  if (sent === undefined) return { spec: sent, warnings: [] };
  const requested = { ...sent, dockerForm: before?.dockerForm };
  const spec = normalizeServiceSpec(requested);
  if (isReduction({ before, after: withKeptSettings(spec, before) })) return { spec: requested, warnings: [] };
  const { container, placement } = spec.task;
  const mounts = declaredMounts(container.mounts).map((mount) => withVolumeStack(mount, spec.name, confinement));
  // Validation reports a malformed constraint.
  const needsConstraint = user.spec.limits.excludeManagers && unlessInvalid(() => avoidsManagers(spec.task)) === false;
  const constraints = needsConstraint ? [...placement.constraints, NOT_ON_MANAGERS] : placement.constraints;
  const warnings: WarningText[] = [];
  // Stack files make a service's key an alias on every network, and `tsswarm up` does the same with its container_name.
  // On a shared network, a name such as "db" could be another stack's, so these aliases are dropped there.
  const isAutomatic = (alias: string): boolean =>
    alias === serviceKeyOf(spec) || (spec.task.discovery !== undefined && !alias.startsWith(`${stackOf(spec) ?? ""}_`));
  const networks = spec.task.networks.map((attachment) => {
    const network = view.networks.get(attachment.target) ?? view.networks.byName(attachment.target)[0];
    // The host's network conflicts with a user namespace. It is rejected here, because validation would advise --userns
    // host, which only admins may set.
    if (network?.spec.driver === HOST_DRIVER && user.spec.limits.requireUserns)
      throw denied(
        user,
        `may not use the host's network, which does not work in a user namespace; an admin can allow this with \`tsswarm user update --require-userns=false --allow-add network=${network.spec.name} ${user.spec.name}\``,
      );
    if (network === undefined || ownsStack(user, stackOf(network.spec))) return attachment;
    const dropped = attachment.aliases.filter(
      (alias) => isAutomatic(alias) && !dnsNamesOn(before, network.id).includes(alias),
    );
    for (const alias of new Set(dropped))
      warnings.push(
        asWarning(
          "deployer-confined",
          `on the shared network ${network.spec.name}, its DNS name is ${spec.name}, without the alias ${alias}`,
        ),
      );
    return { ...attachment, aliases: attachment.aliases.filter((alias) => !dropped.includes(alias)) };
  });
  const lacksUserns = before !== undefined && before.task.container.usernsMode !== USERNS_PRIVATE;
  const addsUserns = user.spec.limits.requireUserns && container.usernsMode === "" && !(lacksUserns && isInDeploy);
  const usernsMode = addsUserns ? USERNS_PRIVATE : container.usernsMode;
  if (addsUserns && lacksUserns) warnings.push(USERNS_ADDED);
  const task = {
    ...spec.task,
    container: { ...container, mounts, usernsMode },
    placement: { ...placement, constraints },
    networks,
  };
  return { spec: { ...requested, task }, warnings };
}

/** A volume that the service already has stays as it is, so that its tasks are not replaced. */
function withVolumeStack(mount: Mount, service: string, { before, user, view }: Confinement): Mount {
  if (mount.type !== Mount_Type.VOLUME || mount.source === "") return mount;
  if (isGranted(user, { kind: "volume", value: mount.source })) return { ...mount, volumeStack: "" };
  const [earlier] = earlierVolumeMounts(mount, before);
  return {
    ...mount,
    volumeStack:
      earlier === undefined ? stackOfVolume(new StackNames(view, user), mount, service) : earlier.volumeStack,
  };
}
