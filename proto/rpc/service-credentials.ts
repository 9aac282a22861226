// `--with-registry-auth` for every front end. Credentials go with the request, unless an older manager would silently
// drop them.

import type {
  ListNodesResponse,
  ListRegistryLoginsResponse,
  ListRequest,
  SetRegistryLoginRequest,
} from "../gen/control.ts";
import { NodeRole, type RegistryLogin } from "../gen/specs.ts";
import { SERVICE_CREDENTIALS } from "../model/features.ts";
import { expiryWarning } from "../model/image/credential-expiry.ts";
import { levelOfVersion, firstReleaseOfLevel } from "../model/levels.ts";
import { collectPages } from "./pages.ts";

/** The Control calls that are needed, from a client or from handlers. */
interface CredentialCalls<Call> {
  readonly listNodes: (request: ListRequest, call: Call) => AsyncIterable<ListNodesResponse>;
  readonly listRegistryLogins: (request: ListRequest, call: Call) => AsyncIterable<ListRegistryLoginsResponse>;
  readonly setRegistryLogin: (request: SetRegistryLoginRequest, call: Call) => Promise<unknown>;
}

export interface OfferedCredentials {
  /** To send with the request that creates or updates the services. */
  readonly logins: readonly RegistryLogin[];
  readonly warnings: readonly string[];
}

/**
 * Older managers hold one set of credentials per registry, so with them credentials are stored only for a registry that
 * has none.
 */
export async function offerCredentials<Call>(
  control: CredentialCalls<Call>,
  logins: readonly RegistryLogin[],
  call: NoInfer<Call>,
): Promise<OfferedCredentials> {
  if (logins.length === 0) return { logins, warnings: [] };
  const { nodes } = await collectPages(control.listNodes({ filters: [] }, call));
  const older = nodes.find(
    ({ description, role }) =>
      role === NodeRole.MANAGER && levelOfVersion(description?.engineVersion ?? "") < SERVICE_CREDENTIALS.level,
  );
  const warnings = logins.flatMap((login) => expiryWarning(login) ?? []);
  if (older === undefined) return { logins, warnings };
  const { credentials } = await collectPages(control.listRegistryLogins({ filters: [] }, call));
  for (const login of logins) {
    if (credentials.some(({ spec }) => spec?.registry === login.registry))
      warnings.push(
        `Your credentials for ${login.registry} were not stored, so nodes use the cluster's: ${SERVICE_CREDENTIALS.what} needs every manager at tsswarm ` +
          `${firstReleaseOfLevel(SERVICE_CREDENTIALS.level)} or later. To replace the cluster's credentials, run "tsswarm login --cluster ${login.registry}".`,
      );
    else await control.setRegistryLogin({ login }, call);
  }
  return { logins: [], warnings };
}
