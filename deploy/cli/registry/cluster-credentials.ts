// Registry credentials that managers store for the nodes, for `login --cluster` and `logout --cluster`.

import { isSwarmError } from "../../../proto/base/errors.ts";
import { ago } from "../../../proto/base/units.ts";
import type { RegistryLogin } from "../../../proto/gen/specs.ts";
import { expiryWarning } from "../../../proto/model/image/credential-expiry.ts";
import { normalizeRegistryCredential } from "../../../proto/model/objects.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { type Context, inform, warn } from "../context.ts";
import { type Columns, printList } from "../format/list.ts";

const COLUMNS: Columns = [
  ["REGISTRY", "Registry"],
  ["USERNAME", "Username"],
  ["UPDATED", "Updated"],
];

export async function storeClusterCredentials(context: Context, login: RegistryLogin): Promise<void> {
  const control = await context.control();
  await control.setRegistryLogin({ login }, { signal: context.signal });
  const warning = expiryWarning(login);
  if (warning !== undefined) warn(context, warning);
}

export async function removeClusterCredentials(context: Context, registry: string): Promise<void> {
  const control = await context.control();
  try {
    await control.removeRegistryLogin({ ref: registry }, { signal: context.signal });
  } catch (error) {
    if (!isSwarmError(error, "NotFound")) throw error;
    inform(context, `The cluster has no credentials for ${registry}`);
  }
}

export async function listClusterCredentials(context: Context): Promise<void> {
  const control = await context.control();
  const { credentials } = await collectPages(control.listRegistryLogins({ filters: [] }, { signal: context.signal }));
  const rows = credentials.map(normalizeRegistryCredential).map(({ meta, spec }) => ({
    Registry: spec.registry,
    Username: spec.username,
    Updated: ago(meta.updatedAtMs, context.now()),
  }));
  printList(context, { rows, columns: COLUMNS, id: "Registry" }, {});
}
