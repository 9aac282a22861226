// Managers before 0.3.0 reject driver options that have no effect. They are left out of a stack until those managers are
// upgraded, so that a file that deployed before the upgrade also deploys during it.

import { NodeRole, type ServiceSpec } from "../../../../proto/gen/specs.ts";
import type { StackSpec } from "../../../../proto/gen/stacks.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import { levelOfVersion } from "../../../../proto/model/levels.ts";
import { withEffectiveOptions } from "../../../../proto/model/network/options.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { retry } from "../../follow.ts";

const STORES_OPTIONS_LEVEL = 3;

export async function withStorableOptions(
  client: OperationClient,
  stack: StackSpec,
  onProgress: OnProgress,
): Promise<StackSpec> {
  const plain = {
    ...stack,
    networks: stack.networks.map(withEffectiveOptions),
    services: stack.services.map((service) => ({ ...service, spec: withoutDriverOptions(service.spec) })),
  };
  if (equalValues(plain, stack) || (await areManagersUpgraded(client))) return stack;
  reportWarnings(onProgress, ["driver options that have no effect are not stored until every manager is upgraded"]);
  return plain;
}

export async function areManagersUpgraded(client: OperationClient): Promise<boolean> {
  return (await managersBelow(client, STORES_OPTIONS_LEVEL)).length === 0;
}

/** Returns the host names of the managers whose release lacks the format level. */
export async function managersBelow(client: OperationClient, level: number): Promise<readonly string[]> {
  const control = await client.control();
  const { nodes } = await retry(
    client,
    () => collectPages(control.listNodes({ filters: [] }, { signal: client.signal })),
    { isFirstCall: true },
  );
  return nodes
    .filter(
      ({ description, role }) => role === NodeRole.MANAGER && levelOfVersion(description?.engineVersion ?? "") < level,
    )
    .map(({ description, id }) => description?.hostname || id);
}

function withoutDriverOptions(spec: ServiceSpec | undefined): ServiceSpec | undefined {
  if (spec?.task === undefined) return spec;
  const networks = spec.task.networks.map((attachment) => ({ ...attachment, driverOptions: {} }));
  return { ...spec, task: { ...spec.task, networks } };
}
