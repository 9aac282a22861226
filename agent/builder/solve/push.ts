// Pushes the tags of a built image, for clients that leave the push to the builder.

import { familiarRepository, fullReference, parseImageReference } from "../../../proto/model/image/reference.ts";
import { Transfers } from "../../image/transfer/transfers.ts";
import type { Job } from "../job.ts";

/** Returns the pushed digest. Like any push, it uses only the client's credentials. */
export async function pushTags(
  job: Job,
  { id, tags }: { readonly id: string; readonly tags: readonly string[] },
): Promise<string> {
  const { engine, images, progress, request, signal } = job;
  for (const tag of tags) {
    const reference = parseImageReference(tag);
    await progress.internal(`pushing ${fullReference(reference)}`, async ({ report }) => {
      const login = await request.login?.(reference.domain, signal);
      const lines = new Transfers(job).push({ reference: tag, imageId: id, login, allTags: false }, signal);
      for await (const { doneBytes, layer, status, totalBytes } of lines) {
        if (layer === "") report({ text: status, isDone: true });
        else
          report({
            text: `pushing layer ${layer}`,
            doneBytes,
            totalBytes,
            isDone: !["Waiting", "Pushing"].includes(status),
          });
      }
    });
    engine.events.publish({
      type: "image",
      action: "push",
      id: tag,
      attributes: { name: familiarRepository(reference) },
    });
  }
  return (await images.inspect(id)).digest;
}
