// Looks up the VOLUME paths of a service's image through the daemon. Managers warn about them but cannot look them up,
// so the CLI and the Docker API send them with the request. A failed lookup only loses that warning.

import type {
  InspectImageRequest,
  InspectImageResponse,
  ResolveImageRequest,
  ResolveImageResponse,
} from "../gen/local.ts";
import type { ContainerSpec, ImageVolumes, RegistryLogin } from "../gen/specs.ts";
import { declaredVolumes } from "../model/image/volumes.ts";
import { imageWithDigest } from "../model/image/service-image.ts";

/** The timeout that callers apply. */
export const VOLUMES_LOOKUP_MS = 1_500;

/** A client of the Local service, or its handlers. */
interface Images<Options> {
  inspectImage(request: InspectImageRequest, options: Options): Promise<InspectImageResponse>;
  resolveImage(request: ResolveImageRequest, options: Options): Promise<ResolveImageResponse>;
}

export interface VolumesLookup {
  readonly container: Pick<ContainerSpec, "image" | "imageDigest"> | undefined;
  /** If absent, only this node's images are checked. */
  readonly registry?: { readonly login: RegistryLogin | undefined } | undefined;
}

/** Returns undefined if the lookup fails. */
export async function lookUpImageVolumes<Options>(
  local: Images<Options>,
  { container, registry }: VolumesLookup,
  options: NoInfer<Options>,
): Promise<ImageVolumes | undefined> {
  if (container === undefined) return undefined;
  const reference = imageWithDigest(container);
  const fromStore = async (): Promise<ImageVolumes> => {
    const { image } = await local.inspectImage({ ref: reference }, options);
    return declaredVolumes(JSON.parse(Buffer.from(image?.configJson ?? []).toString()));
  };
  const fromRegistry = async (): Promise<ImageVolumes | undefined> =>
    registry && (await local.resolveImage({ reference, login: registry.login, withVolumes: true }, options)).volumes;
  // Problems with the image are reported when the service is stored, or by its tasks.
  return fromStore()
    .catch(fromRegistry)
    .catch(() => undefined);
}
