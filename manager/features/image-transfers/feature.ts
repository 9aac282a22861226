// Registers the workers and calls that copy images and project files between nodes.

import { type ImageCopierOptions, ImageCopier } from "./image-copier.ts";
import type { Worker, FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import { ImageNamer } from "./image-namer.ts";
import { type SendImageDeps, sendImage } from "./send-image.ts";
import type { TransferDeps } from "./transfer.ts";
import { replicateFiles } from "./project-files.ts";

export function workers(deps: ImageCopierOptions): readonly Worker[] {
  const options = { ...deps, logger: deps.logger.child("images") };
  const [copier, namer] = [new ImageCopier(options), new ImageNamer(options)];
  deps.sources.subscribe((nodeId) => {
    copier.wake();
    namer.noteReport(nodeId);
  });
  return [(signal) => copier.run(signal), (signal) => namer.run(signal), (signal) => namer.record(signal)];
}

export function handlers(deps: SendImageDeps & TransferDeps): FeatureHandlers {
  return {
    sendImage: (request, context) => sendImage(deps, request, context),
    async *replicateFiles(request, { signal }) {
      yield { found: await replicateFiles(deps, request, signal) };
    },
  };
}

export { awaitFileCopies as beforeDemotion } from "./project-files.ts";
