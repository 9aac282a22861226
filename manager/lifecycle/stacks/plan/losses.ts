// Finds the settings of a stack that the cluster's networks do not allow. The deploy is rejected unless `--ignore`
// names them, as for the losses that a client finds in the files.

import { equalValues } from "../../../../proto/base/equal.ts";
import { preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { IpamConfig, NetworkSpec } from "../../../../proto/gen/specs.ts";
import { ENCRYPTED_OPTION, OVERLAY_DRIVER } from "../../../../proto/model/network/driver.ts";
import { hasEncryptedOption } from "../../../../proto/model/network/encryption.ts";
import { unpublishedText, withoutPorts } from "../../../../proto/model/network/host-ports.ts";
import { withEffectiveOptions } from "../../../../proto/model/network/options.ts";
import type { NormalizedNetwork, NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import type { ClusterLoss } from "../../../../proto/model/service/cluster-losses.ts";
import { resolveReferences } from "../../services/references.ts";
import { inertPorts } from "../../../mechanisms/validation/inert-settings.ts";
import { updatedNetwork } from "../network-update.ts";
import type { Draft } from "./draft.ts";
import { labelled } from "../../services/ownership/stack-members.ts";

export const NETWORK_FIX = "a network cannot be changed: give it another name, or remove the stack first";

/** Throws FailedPrecondition if the network exists and does not behave as requested. */
export function checkExistingNetwork(draft: Draft, requested: NetworkSpec): void {
  const [found] = draft.real.networks.byName(requested.name);
  if (found === undefined) return;
  const subject = `network ${requested.name}`;
  const differing = differingSettings(found, requested).join(", ");
  if (differing !== "")
    lose(draft, "networks", { subject, message: `it exists and differs in ${differing}; ${NETWORK_FIX}` });
  const keepsEncryption = hasEncryptedOption(found.spec) && !hasEncryptedOption(requested);
  if (
    keepsEncryption ||
    !equalValues(updatedNetwork(found.spec, requested).labels, labelled(requested, draft.stack).labels)
  )
    draft.warnings.push(
      asWarning(
        "network-setting-ignored",
        `${subject} keeps its ${keepsEncryption ? "encryption" : "labels"}; ${NETWORK_FIX}`,
      ),
    );
}

/** Throws FailedPrecondition for a new port that cannot be published, or returns the spec without it. */
export function withPublishablePorts(
  draft: Draft,
  spec: NormalizedServiceSpec,
  before: NormalizedServiceSpec | undefined,
): NormalizedServiceSpec {
  if (spec.endpoint.ports.length === 0) return spec;
  const unpublished = inertPorts(draft.view, { ...spec, task: resolveReferences(draft.view, spec).task }, before);
  if (unpublished.ports.length === 0) return spec;
  lose(draft, "ports", { subject: `service ${spec.name}`, message: unpublishedText(unpublished) });
  return withoutPorts(spec, unpublished.ports);
}

function lose(
  { ignored, warnings }: Draft,
  setting: ClusterLoss,
  { message, subject }: Readonly<Record<"message" | "subject", string>>,
): void {
  if (!ignored.includes(setting))
    throw preconditionError(`${message}; to deploy without these settings, add --ignore ${setting}`);
  warnings.push(asWarning("setting-dropped", `${subject}: ${message}`));
}

/** What the request leaves to the cluster, such as the subnet or its gateway, suits any network. */
function differingSettings({ ipam, spec }: NormalizedNetwork, requested: NetworkSpec): readonly string[] {
  const settingsOf = (network: NetworkSpec): object => {
    const driver = network.driver || OVERLAY_DRIVER;
    const { [ENCRYPTED_OPTION]: _, ...options } = withEffectiveOptions({ ...network, driver }).options;
    return { driver, options, internal: network.internal, ipv6: network.ipv6 };
  };
  const isPresent = ({ gateway, ipRange, subnet }: IpamConfig): boolean =>
    [...spec.ipam, ...ipam].some(
      (each) => each.subnet === subnet && each.ipRange === ipRange && ["", each.gateway].includes(gateway),
    );
  const had = settingsOf(spec);
  const changed = Object.entries(settingsOf(requested)).filter(
    ([key, value]) => !equalValues(value, Reflect.get(had, key)),
  );
  return [...changed.map(([key]) => key), ...(requested.ipam.every(isPresent) ? [] : ["ipam"])];
}
