// Fetches and removes the images that carry tsswarm's own packages during an upgrade. No registry is involved.

import type { Clock } from "../../../proto/base/clock.ts";
import { isSwarmError, rewrap, unavailable, unlessCode } from "../../../proto/base/errors.ts";
import { retry } from "../../../proto/base/retry.ts";
import { parseImageReference } from "../../../proto/model/image/reference.ts";
import { PACKAGE_REPOSITORY } from "../../../proto/model/maintenance/state.ts";
import type { ImageStore, ResolvedImage } from "../store/image-store.ts";
import { peerSource } from "../transfer/first-source.ts";
import type { ImagePeers } from "./peers.ts";

/** Long enough for a new leader to learn who has the image. */
const RETRY = { delay: 1_000, attemptsMax: 30 };

interface PackageImageDeps {
  readonly images: ImageStore;
  readonly peers: ImagePeers;
  readonly clock: Clock;
}

export function fetchPackageImage(deps: PackageImageDeps, id: string, signal: AbortSignal): Promise<ResolvedImage> {
  const { clock, images } = deps;
  const retryIf = (error: unknown): boolean => !isSwarmError(error, "ResourceExhausted", "FailedPrecondition");
  return retry({ ...RETRY, clock, retryIf, signal }, async () => {
    if ((await images.find(id)) === undefined) await pull(deps, id, signal);
    return images.resolve(id);
  });
}

async function pull({ images, peers }: PackageImageDeps, id: string, signal: AbortSignal): Promise<void> {
  const digest = (await peers.tracker.findTag(id, signal))[0]?.tag?.digest;
  if (digest === undefined) throw unavailable("no manager has the package any more; start the upgrade again");
  const end = peers.begin(digest);
  try {
    const source = await peerSource({ digest, peers: (until) => peers.origins(digest, until) }, signal);
    const reference = parseImageReference(`${PACKAGE_REPOSITORY}@${digest}`);
    for await (const _ of images.pull({ ...source, reference }, signal));
    await images.tag(id, `${PACKAGE_REPOSITORY}:${id.slice(-12)}`);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    throw rewrap(error, `cannot fetch the package: ${peers.natAdvice(digest) ?? error.message}`);
  } finally {
    end();
  }
}

export async function removePackageImages(images: ImageStore, signal: AbortSignal): Promise<void> {
  for (const tag of (await images.list()).flatMap(({ tags }) => tags))
    if (tag.startsWith(`${PACKAGE_REPOSITORY}:`))
      await images.remove(tag, { force: true }, signal).catch(unlessCode("NotFound", "FailedPrecondition"));
}
