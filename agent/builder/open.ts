// Sets up building when the daemon starts. The builder itself is loaded on first use, because most nodes never build.

import { errorText } from "../../proto/base/errors.ts";
import type { ImageBuilder } from "./builder.ts";
import type { BuilderOptions } from "./job.ts";
import { sweepBuilds } from "./sweep.ts";
import type { Builder } from "./types.ts";

export interface Builds {
  readonly builder: () => Promise<Builder>;
  /** Cancels running builds and waits briefly for their cleanup. Must be called before the image store closes. */
  readonly endBuilds: () => Promise<void>;
}

/** The cache records, the image store and the engine must be open. */
export function openBuilder(options: BuilderOptions): Builds {
  const swept = sweepBuilds(options).catch((error: unknown) =>
    options.logger.error("failed to clean up after earlier builds", { error: errorText(error) }),
  );
  let builder: Promise<ImageBuilder> | undefined;
  return {
    builder: () => (builder ??= swept.then(async () => new (await import("./builder.ts")).ImageBuilder(options))),
    endBuilds: async () => (await builder)?.close(),
  };
}
