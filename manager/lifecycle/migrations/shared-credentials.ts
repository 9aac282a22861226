// Under 0.4.0, the registry credentials of the latest successful deploy served every service. Each service that may
// rely on them gets a copy of its own, and then they stop being shared.

import { sha256Hex } from "../../../proto/base/sha256.ts";
import { registriesOf } from "../../../proto/model/image/mounted-images.ts";
import {
  CredentialState,
  fallbackCredentials,
  hasSucceeded,
  isClusterCredential,
  isSameCredential,
} from "../../../proto/model/image/registry-credentials.ts";
import type { NormalizedRegistryCredential } from "../../../proto/model/objects.ts";
import { isOneOff } from "../../../proto/model/service/one-off.ts";
import { specsOf } from "../../../proto/model/service/working-spec.ts";
import { liveServices } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import type { Migration } from "./migration.ts";

export const SHARED_CREDENTIALS: Migration = {
  name: "registry credentials that services shared",
  level: 5,
  when: "after the upgrade",
  additions: { registryCredential: missingCopies },
  changes: {
    registryCredential: (login) =>
      login.state === CredentialState.SUCCEEDED ? { ...login, state: CredentialState.WITHDRAWN } : login,
  },
  *oldBehavior(view) {
    for (const { id, spec } of liveServices(view)) {
      const copies = isOneOff(spec) ? [] : view.registryCredentials.byService(id).filter(({ inherited }) => inherited);
      for (const registry of new Set(copies.map((copy) => copy.spec.registry)))
        yield {
          id: `inherited-credentials/${spec.name}/${registry}`,
          detail: `service ${spec.name} pulls from ${registry} with the credentials of another service`,
          remedy: `deploy it with --with-registry-auth, or remove all such copies with "tsswarm logout --cluster ${registry}" and, for private images, then run "tsswarm login --cluster ${registry}"`,
        };
    }
  },
};

function* missingCopies(view: ReadTx): Generator<NormalizedRegistryCredential> {
  for (const [registry, logins] of Map.groupBy(view.registryCredentials.all(), ({ spec }) => spec.registry)) {
    const [fallbacks, shared] = [fallbackCredentials(logins), logins.filter(isClusterCredential)];
    for (const service of fallbacks.length === 0 ? [] : liveServices(view)) {
      if (!specsOf(service).some(({ task }) => registriesOf(task.container).has(registry))) continue;
      const own = view.registryCredentials.byService(service.id).filter(({ spec }) => spec.registry === registry);
      for (const { id, meta, spec } of fallbacks) {
        // A service whose own credentials are older than the shared ones may have relied on the shared ones, because
        // its own may have been revoked in between. One whose own are newer and have worked needs no copy.
        const hasNewer = own.some((one) => hasSucceeded(one) && one.meta.createdAtMs >= meta.createdAtMs);
        if (hasNewer || [...own, ...shared].some((one) => isSameCredential(one.spec, spec))) continue;
        yield {
          id: sha256Hex(`${id} ${service.id}`).slice(0, id.length),
          meta,
          spec,
          serviceId: service.id,
          deploymentId: "",
          state: CredentialState.NONE,
          fromDeployer: false,
          inherited: true,
        };
      }
    }
  }
}
