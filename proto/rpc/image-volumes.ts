// Asks the daemon for the VOLUME paths of a service's image. The managers warn about them and cannot look them up themselves, so the command
// and Docker's API send them along. A lookup that fails costs only that warning.

import type {
  InspectImageRequest,
  InspectImageResponse,
  ResolveImageRequest,
  ResolveImageResponse,
} from "../gen/local.ts";
import type { ContainerSpec, ImageVolumes, RegistryLogin } from "../gen/specs.ts";
import { declaredVolumes } from "../model/image-volumes.ts";
import { imageText } from "../model/service-image.ts";

/** How long callers wait for it. */
export const VOLUMES_LOOKUP_MS = 1_500;

/** The client of the Local service, or its handlers. */
interface Images<Options> {
  inspectImage(request: InspectImageRequest, options: Options): Promise<InspectImageResponse>;
  resolveImage(request: ResolveImageRequest, options: Options): Promise<ResolveImageResponse>;
}

export interface VolumesLookup {
  readonly container: Pick<ContainerSpec, "image" | "imageDigest"> | undefined;
  /** Absent: only the images on this node are looked at. */
  readonly registry?: { readonly login: RegistryLogin | undefined } | undefined;
}

/** Undefined when they are not known. */
export async function lookUpImageVolumes<Options>(
  local: Images<Options>,
  { container, registry }: VolumesLookup,
  options: NoInfer<Options>,
): Promise<ImageVolumes | undefined> {
  if (container === undefined) return undefined;
  const reference = imageText(container);
  const fromStore = async (): Promise<ImageVolumes> => {
    const { image } = await local.inspectImage({ ref: reference }, options);
    return declaredVolumes(JSON.parse(Buffer.from(image?.configJson ?? []).toString()));
  };
  const fromRegistry = async (): Promise<ImageVolumes | undefined> =>
    registry && (await local.resolveImage({ reference, login: registry.login, withVolumes: true }, options)).volumes;
  // Whatever is wrong with the image is reported when the service is stored, or by its tasks.
  return fromStore()
    .catch(fromRegistry)
    .catch(() => undefined);
}
