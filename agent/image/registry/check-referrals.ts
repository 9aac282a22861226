// Finds a registry that 0.4.0 could pull from and this release cannot, so that an upgrade fails instead of a later task.

import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { isSwarmError, preconditionError } from "../../../proto/base/errors.ts";
import type { RegistryLogin } from "../../../proto/gen/specs.ts";
import { parseImageReference } from "../../../proto/model/image/reference.ts";
import type { RegistryClient } from "./client.ts";
import { HUB } from "./endpoints.ts";
import { RegistryError } from "./registry-error.ts";

interface ReferralDeps {
  readonly clock: Clock;
  readonly registries: Pick<RegistryClient, "options" | "origin">;
  readonly loginsFor: (registry: string, signal: AbortSignal) => Promise<readonly RegistryLogin[]>;
}

const CHECK_MS = 10_000;

/**
 * Requests one image's config from each registry, which involves its token server and its storage. Throws
 * FailedPrecondition if one of those needs its own --insecure-registry. Other failures are not the upgrade's doing.
 */
export async function checkReferrals(
  images: readonly { readonly id: string; readonly repoDigests: readonly string[] }[],
  { clock, loginsFor, registries }: ReferralDeps,
  parent: AbortSignal,
): Promise<void> {
  const pulled = images.flatMap(({ id, repoDigests }) =>
    repoDigests.map((name) => ({ id, ...parseImageReference(name) })),
  );
  const samples = new Map(pulled.map((image) => [image.domain, image]));
  if (registries.options.settings.mirrors.length === 0) samples.delete(HUB);
  const request = async ({ id, ...reference }: (typeof pulled)[number], signal: AbortSignal): Promise<void> => {
    const [login] = await loginsFor(reference.domain, signal);
    const config = { mediaType: "application/octet-stream", digest: id, sizeBytes: Infinity };
    for await (const _ of registries.origin(reference, login).blob(config, { from: 0 }, signal)) return;
  };
  const check = (image: (typeof pulled)[number]): Promise<void> =>
    withDeadline({ clock, ms: CHECK_MS, what: image.domain, parent }, (signal) => request(image, signal)).catch(
      (error: unknown) => {
        parent.throwIfAborted();
        if (!isSwarmError(error)) throw error;
        if (error.cause instanceof RegistryError && error.cause.isUnlistedReferral)
          throw preconditionError(`this release ${error.message}`);
      },
    );
  await Promise.all(samples.values().map(check));
}
