// The parsed flags of `tsswarm stack deploy` and `stack diff`.

import type { FileOptions } from "./files.ts";
import type { FollowOptions } from "./follow.ts";

export interface DeployFlags extends FileOptions, FollowOptions {
  readonly build?: boolean;
  readonly prune?: boolean;
  readonly resolveImage: string;
  readonly plan?: boolean;
  readonly withRegistryAuth?: boolean;
  /** In milliseconds. */
  readonly timeout?: number;
  /** False with --no-rollback. */
  readonly rollback?: boolean;
  readonly exitCode?: boolean;
}
