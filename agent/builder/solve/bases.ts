// Resolves the images that a build starts from or copies from: locally if present, otherwise from their registries.

import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import type { RegistryLogin } from "../../../proto/gen/specs.ts";
import {
  type ImageReference,
  familiarReference,
  familiarRepository,
  fullReference,
  parseImageReference,
} from "../../../proto/model/image/reference.ts";
import { noSuchImage } from "../../../proto/model/image/no-such-image.ts";
import { isSha256 } from "../../image/image-config.ts";
import { PullProgress } from "../../image/transfer/pull-progress.ts";
import { RegistryAccess } from "../../image/transfer/registry-access.ts";
import type { Job } from "../job.ts";
import type { BaseImage } from "../plan/types.ts";
import type { ReportStatus } from "../types.ts";

export async function baseImage(job: Job, ref: string): Promise<BaseImage> {
  const { lease, progress, request, signal, slots } = job;
  const reference = isSha256(ref) ? undefined : parseImageReference(ref);
  const name = reference === undefined ? ref : fullReference(reference);
  return progress.internal(`[internal] load metadata for ${name}`, async ({ report }) => {
    try {
      if (reference !== undefined && (request.pull === true || lease.image(ref) === undefined))
        await slots.run(() => pull(job, reference, report), signal);
    } catch (cause) {
      if (signal.aborted || !isSwarmError(cause)) throw cause;
      throw new SwarmError(cause.code, `failed to resolve source metadata for ${name}: ${cause.message}`, { cause });
    }
    const image = lease.image(ref);
    if (image === undefined) throw noSuchImage(ref);
    return { ...image, name };
  });
}

async function pull(job: Job, reference: ImageReference, report: ReportStatus): Promise<void> {
  const registry = await registryOf(job, reference);
  const root = await registry.resolve(job.signal);
  const text = `pulling ${root.digest}`;
  const progress = new PullProgress();
  let bytes = {};
  for await (const line of job.images.pull({ reference, root, origins: [registry] }, job.signal)) {
    const { done, total } = progress.add(line);
    bytes = { doneBytes: done, totalBytes: total };
    report({ text, ...bytes, isDone: false });
  }
  report({ text, ...bytes, isDone: true });
  const attributes = { name: familiarRepository(reference) };
  job.engine.events.publish({ type: "image", action: "pull", id: familiarReference(reference), attributes });
}

export async function registryOf(job: Job, reference: ImageReference): Promise<RegistryAccess> {
  return new RegistryAccess({
    registries: job.registries,
    reference,
    logins: await buildCredentials(job, reference.domain),
  });
}

/** The client's credentials come first. */
export async function buildCredentials(job: Job, registry: string): Promise<readonly RegistryLogin[]> {
  const own = await job.request.login?.(registry, job.signal);
  return [...(own === undefined ? [] : [own]), ...(await job.loginsFor(registry, job.signal))];
}
