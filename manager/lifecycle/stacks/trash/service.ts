// Gives a restored service what it had besides its spec.

import type { Redeploy } from "../../../../proto/gen/stacks.ts";
import { CredentialState, newestFirst } from "../../../../proto/model/image/registry-credentials.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import type { NewId } from "../../../mechanisms/passes/pass.ts";
import { currentCopies } from "../../../mechanisms/volumes/backups/source.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import type { NormalizedDeployment } from "../../../../proto/model/service/stack.ts";
import { removedStack, trashedStackOf } from "../../services/trash/contents.ts";

/** Stores its registry credentials, and returns the service, which is not stored yet. Other deploys leave it as it is. */
export function revived(
  { deployment, newId, tx }: { readonly tx: WriteTx; readonly deployment: NormalizedDeployment; readonly newId: NewId },
  service: NormalizedService,
): NormalizedService {
  const removed = removedStack(tx, deployment);
  const [earlier] = removed?.services.byName(service.spec.name) ?? [];
  if (removed === undefined || earlier === undefined) return service;
  for (const login of newestFirst(removed.registryCredentials.byService(earlier.id)).toReversed()) {
    const deploymentId = login.state === CredentialState.PENDING ? deployment.id : "";
    tx.registryCredentials.create({ ...login, id: newId(), serviceId: service.id, deploymentId });
  }
  const { firstPull, inheritsMetadata, maintenance, optionalLimits, plainLogins, spreadVolumes } = earlier;
  return { ...service, firstPull, inheritsMetadata, maintenance, optionalLimits, plainLogins, spreadVolumes };
}

/** Whether the job had completed. A migration does not count if a volume is gone, because the new one needs it again. */
export function hasRunBefore(view: ReadTx, redeploy: Redeploy, { name }: NormalizedServiceSpec): boolean {
  const volumes = trashedStackOf(view.trashItems.get(redeploy.trashItemId ?? ""))?.volumes ?? [];
  const [job] = removedStack(view, redeploy)?.services.byName(name) ?? [];
  return job?.jobStatus?.halted === true && volumes.every((volume) => hasVolume(view, volume));
}

/** Includes a volume that was just restored, and that its node has yet to report. */
export function hasVolume(view: ReadTx, name: string): boolean {
  return currentCopies(view, name).some(({ hasData, missing, reported }) => (reported || hasData) && !missing);
}
