// Replaces the network IDs that a service stores with the names that users know.

import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import type { OperationClient } from "../operation.ts";

/** Returns a function that replaces the network IDs in a spec with names. */
export async function networkNameResolver(
  client: OperationClient,
): Promise<(spec: NormalizedServiceSpec) => NormalizedServiceSpec> {
  const control = await client.control();
  const { networks } = await collectPages(control.listNetworks({ filters: [] }, { signal: client.signal }));
  const names = new Map(networks.map(({ id, spec }) => [id, spec?.name]));
  return (spec) => withNetworkNames(spec, (id) => names.get(id));
}

export function withNetworkNames(
  spec: NormalizedServiceSpec,
  nameOf: (id: string) => string | undefined,
): NormalizedServiceSpec {
  const networks = spec.task.networks.map((each) => ({ ...each, target: nameOf(each.target) ?? each.target }));
  return { ...spec, task: { ...spec.task, networks } };
}
