// Asks the daemon about a service's image: its digest (see agent/image/lookup/lookup.ts) and its VOLUME paths.

import type { ResolveImageRequest, ResolveImageResponse } from "../../../../proto/gen/local.ts";
import type { ImageVolumes, RegistryLogin, ServiceSpec } from "../../../../proto/gen/specs.ts";
import { parseImageReference } from "../../../../proto/model/image/reference.ts";
import { type VolumesLookup, VOLUMES_LOOKUP_MS, lookUpImageVolumes } from "../../../../proto/rpc/image-volumes.ts";
import { LONG_TIMEOUT_MS } from "../../../../proto/rpc/limits.ts";
import type { CallOptions } from "../../../../proto/rpc/methods.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { type CredentialEnv, findCredentials } from "../registry/credentials.ts";

/** An empty digest means that each node resolves the name itself. */
export type Pinned = Omit<ResolveImageResponse, "warning"> & {
  /** It comes from a deployed service, so its VOLUME paths have yet to be looked up. */
  readonly isReused?: boolean;
};

export const UNPINNED: Pinned = { digest: "", platforms: [] };

/** The lookup failed, and the service keeps its current digest. The rest of the change goes ahead. */
export interface ImageKept {
  readonly kind: "image-kept";
  readonly image: string;
}

/** @internal For a call that carries a spec. The leader may first have to download the layers of a deployer's image. */
export function specCall({ signal }: OperationClient): CallOptions {
  return { signal, timeoutMs: LONG_TIMEOUT_MS };
}

/** Throws InvalidArgument for an invalid name. */
export async function lookUpImage(
  client: OperationClient,
  {
    credentialEnv,
    ...query
  }: Omit<ResolveImageRequest, "login"> & {
    readonly login?: RegistryLogin | undefined;
    readonly credentialEnv?: CredentialEnv | undefined;
  },
  onProgress: OnProgress<ImageKept>,
): Promise<Pinned> {
  const { domain: registry } = parseImageReference(query.reference);
  const login = query.login ?? (await findCredentials(client, { registry, credentialEnv }, onProgress));
  const local = await client.local();
  const found = await local.resolveImage({ ...query, login, withVolumes: true }, { signal: client.signal });
  if (found.warning !== "") onProgress({ kind: "warning", message: found.warning });
  if (found.kept === true) onProgress({ kind: "image-kept", image: query.reference });
  return found;
}

/** Without `registry`, only the images on the daemon's node are checked. */
export async function imageVolumesOf(
  client: OperationClient,
  spec: ServiceSpec | undefined,
  registry?: VolumesLookup["registry"],
): Promise<ImageVolumes | undefined> {
  const options = { signal: client.signal, timeoutMs: VOLUMES_LOOKUP_MS };
  return lookUpImageVolumes(await client.local(), { container: spec?.task?.container, registry }, options);
}
