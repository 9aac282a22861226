// Registry credentials that managers store for the nodes, for `login --cluster`, `logout --cluster` and
// `--with-registry-auth`.

import { isSwarmError } from "../../../proto/base/errors.ts";
import { humanDuration } from "../../../proto/base/units.ts";
import type { RegistryLogin } from "../../../proto/gen/specs.ts";
import type { RegistryLogins } from "../../../proto/gen/stacks.ts";
import { expiryWarning } from "../../../proto/model/image/credential-expiry.ts";
import { registriesOf } from "../../../proto/model/image/mounted-images.ts";
import { type NormalizedServiceSpec, normalizeRegistryCredential } from "../../../proto/model/objects.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { offerCredentials } from "../../../proto/rpc/service-credentials.ts";
import { type Context, warn } from "../context.ts";
import { type Columns, printList } from "../format/list.ts";
import { storedCredentials } from "./stored-credentials.ts";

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
    warn(context, `The cluster has no credentials for ${registry}`);
  }
}

/**
 * Returns the user's credentials for the registries of the services' images, including mounted ones, to send with the
 * request. Without any, nodes pull anonymously, as in Docker.
 */
export async function credentialsToSend(
  context: Context,
  specs: readonly NormalizedServiceSpec[],
): Promise<RegistryLogins> {
  const found: RegistryLogin[] = [];
  for (const registry of new Set(specs.flatMap(({ task }) => [...registriesOf(task.container)]))) {
    const login = await storedCredentials(context, registry);
    if (login !== undefined) found.push(login);
  }
  const { logins, warnings } = await offerCredentials(await context.control(), found, { signal: context.signal });
  for (const warning of warnings) warn(context, warning);
  return { logins };
}

export async function listClusterCredentials(context: Context): Promise<void> {
  const control = await context.control();
  const { credentials } = await collectPages(control.listRegistryLogins({ filters: [] }, { signal: context.signal }));
  const rows = credentials.map(normalizeRegistryCredential).map(({ meta, spec }) => ({
    Registry: spec.registry,
    Username: spec.username,
    Updated: `${humanDuration(context.now() - meta.updatedAtMs)} ago`,
  }));
  printList(context, { rows, columns: COLUMNS, id: "Registry" }, {});
}
