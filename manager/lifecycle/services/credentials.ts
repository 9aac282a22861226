// Stores the registry credentials sent with a service or stack (`--with-registry-auth`), in the transaction that
// accepts the change. The cluster's own credentials are unaffected. manager/lifecycle/stacks/credentials-pass.ts tracks
// the outcome.

import { specsOf } from "../../../proto/model/service/working-spec.ts";
import type { Random } from "../../../proto/base/random.ts";
import { RegistryCredential } from "../../../proto/gen/objects.ts";
import type { RegistryLogin } from "../../../proto/gen/specs.ts";
import { newId } from "../../../proto/model/ids.ts";
import { registriesOf } from "../../../proto/model/image/mounted-images.ts";
import {
  CredentialState,
  hasSucceeded,
  isSameCredential,
  newestFirst,
} from "../../../proto/model/image/registry-credentials.ts";
import {
  type NormalizedRegistryCredential,
  type NormalizedService,
  normalizeRegistryCredential,
} from "../../../proto/model/objects.ts";
import { limitedUser } from "../../../proto/model/users/permissions.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { REGISTRIES_MAX, checkCredentials } from "../registries/credentials.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";

/**
 * Earlier credentials retained per service and registry, by deploy outcome. Each can cost a rejected request per pull.
 */
const SUCCEEDED_KEPT = 2;
const OTHERS_KEPT = 1;

/** Validates the credentials of a request and returns them as objects without an owner. Throws InvalidArgument. */
export function checkedCredentials(
  logins: readonly RegistryLogin[],
  random: Random,
  context: CallContext,
): readonly NormalizedRegistryCredential[] {
  if (logins.length > REGISTRIES_MAX)
    throw fieldError("logins", `a request may have credentials for at most ${REGISTRIES_MAX} registries`);
  logins.forEach(checkCredentials);
  if (new Set(logins.map(({ registry }) => registry)).size < logins.length)
    throw fieldError("logins", "a request may have only one set of credentials per registry");
  return logins.map((spec) =>
    normalizeRegistryCredential({
      ...RegistryCredential.create({ id: newId(random), state: CredentialState.PENDING }),
      spec,
      fromDeployer: limitedUser(context) !== undefined,
    }),
  );
}

/** Stores the credentials for the registries of the service's images, if any. A few earlier ones remain. */
export function addServiceCredentials(
  tx: WriteTx,
  service: NormalizedService,
  logins: readonly NormalizedRegistryCredential[],
): void {
  for (const login of logins)
    if (registriesOf(service.spec.task.container).has(login.spec.registry)) addCredential(tx, service, login);
}

function addCredential(tx: WriteTx, service: NormalizedService, login: NormalizedRegistryCredential): void {
  const { registry } = login.spec;
  const specs = [...specsOf(service), ...tx.revisions.byService(service.id).map(({ spec }) => spec)];
  const registries = new Set(specs.flatMap((spec) => [...registriesOf(spec.task.container)]));
  const stored = tx.registryCredentials.byService(service.id);
  const earlier = newestFirst(stored.filter(({ spec }) => spec.registry === registry));
  const kept = new Set([
    ...earlier.filter(({ inherited }) => inherited),
    ...earlier.filter(hasSucceeded).slice(0, SUCCEEDED_KEPT),
    ...earlier
      .filter((other) => !other.inherited && !hasSucceeded(other) && !isSameCredential(other.spec, login.spec))
      .slice(0, OTHERS_KEPT),
  ]);
  for (const other of stored) {
    const isKept = other.spec.registry === registry ? kept.has(other) : registries.has(other.spec.registry);
    if (!isKept) tx.registryCredentials.remove(other.id);
    // These credentials still wait for the outcome of an earlier deploy, which this one supersedes. They are marked as
    // failed, or they would get this deploy's outcome.
    else if (kept.has(other) && other.state === CredentialState.PENDING)
      tx.registryCredentials.update({ ...other, state: CredentialState.FAILED });
  }
  tx.registryCredentials.create({ ...login, serviceId: service.id });
}
