// `--with-registry-auth` for every front end: the logins go with the request, unless an older manager would drop them unnoticed.

import type {
  ListNodesResponse,
  ListRegistryLoginsResponse,
  ListRequest,
  SetRegistryLoginRequest,
} from "../gen/control.ts";
import { NodeRole, type RegistryLogin } from "../gen/specs.ts";
import { SERVICE_LOGINS } from "../model/features.ts";
import { levelOfVersion, releaseOf } from "../model/levels.ts";
import { gather } from "./pages.ts";

/** The calls of the Control service that are needed, as a client or as its handlers. */
interface LoginCalls<Call> {
  readonly listNodes: (request: ListRequest, call: Call) => AsyncIterable<ListNodesResponse>;
  readonly listRegistryLogins: (request: ListRequest, call: Call) => AsyncIterable<ListRegistryLoginsResponse>;
  readonly setRegistryLogin: (request: SetRegistryLoginRequest, call: Call) => Promise<unknown>;
}

export interface OfferedLogins {
  /** For the request that creates or changes the services. */
  readonly logins: readonly RegistryLogin[];
  readonly warnings: readonly string[];
}

/** Older managers hold one login per registry. There, a login is stored only for a registry that has none. */
export async function offerLogins<Call>(
  control: LoginCalls<Call>,
  logins: readonly RegistryLogin[],
  call: NoInfer<Call>,
): Promise<OfferedLogins> {
  if (logins.length === 0) return { logins, warnings: [] };
  const { nodes } = await gather(control.listNodes({ filters: [] }, call));
  const older = nodes.find(
    ({ description, role }) =>
      role === NodeRole.MANAGER && levelOfVersion(description?.engineVersion ?? "") < SERVICE_LOGINS.level,
  );
  if (older === undefined) return { logins, warnings: [] };
  const { credentials } = await gather(control.listRegistryLogins({ filters: [] }, call));
  const warnings: string[] = [];
  for (const login of logins) {
    if (credentials.some(({ spec }) => spec?.registry === login.registry))
      warnings.push(
        `Your login for ${login.registry} was not stored, and nodes use the cluster's: ${SERVICE_LOGINS.what} needs every manager at tsswarm ` +
          `${releaseOf(SERVICE_LOGINS.level)} or later. To replace the cluster's login, run "tsswarm login --cluster ${login.registry}".`,
      );
    else await control.setRegistryLogin({ login }, call);
  }
  return { logins: [], warnings };
}
