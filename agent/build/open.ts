// What builds need of a daemon's start. The builder itself is loaded at its first use: most nodes never build.

import { errorText } from "../../proto/base/errors.ts";
import type { BuilderOptions } from "./job.ts";
import { sweepBuilds } from "./sweep.ts";
import type { Builder } from "./types.ts";

/** Records, images and engine are open. */
export function openBuilder(options: BuilderOptions): () => Promise<Builder> {
  const swept = sweepBuilds(options).catch((error: unknown) =>
    options.logger.error("cannot remove what earlier builds left", { error: errorText(error) }),
  );
  let builder: Promise<Builder> | undefined;
  return () => (builder ??= swept.then(async () => new (await import("./builder.ts")).ImageBuilder(options)));
}
