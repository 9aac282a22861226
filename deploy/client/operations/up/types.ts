// The types that `up` shares with the stack operations. The client package exports them, so they must not need Node's.

import type { MountedImage } from "../../../../proto/gen/specs.ts";

export interface FilesStored {
  readonly kind: "files-stored";
  readonly path: string;
  readonly bytes: number;
}

export interface Replacement {
  readonly volume: string;
  readonly path: string;
  readonly seed: MountedImage | undefined;
  /** The services that mount it. */
  readonly services: readonly string[];
}
