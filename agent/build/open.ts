// What builds need of a daemon's start. The builder itself is loaded at its first use: most nodes never build.

import { errorText } from "../../proto/base/errors.ts";
import type { ImageBuilder } from "./builder.ts";
import type { BuilderOptions } from "./job.ts";
import { sweepBuilds } from "./sweep.ts";
import type { Builder } from "./types.ts";

export interface Builds {
  readonly builder: () => Promise<Builder>;
  /** Breaks them off, and waits a little for what they give back. Before the images close. */
  readonly endBuilds: () => Promise<void>;
}

/** Records, images and engine are open. */
export function openBuilder(options: BuilderOptions): Builds {
  const swept = sweepBuilds(options).catch((error: unknown) =>
    options.logger.error("cannot remove what earlier builds left", { error: errorText(error) }),
  );
  let builder: Promise<ImageBuilder> | undefined;
  return {
    builder: () => (builder ??= swept.then(async () => new (await import("./builder.ts")).ImageBuilder(options))),
    endBuilds: async () => (await builder)?.close(),
  };
}
