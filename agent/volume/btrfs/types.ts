// What the backend of volumes with a size depends on, and offers to the code that it calls itself.

import type { NodeTrash } from "../trash/trash.ts";
import type { StoredVolume, VolumeBackend, VolumeCopies, VolumeStaging } from "../types.ts";
import type { Pool, PoolDeps } from "./pool.ts";

export interface SizedDeps extends PoolDeps {
  readonly copies: VolumeCopies;
  readonly staging: VolumeStaging;
  readonly trash: NodeTrash;
  /** As in CatalogOptions. */
  readonly isMember?: () => boolean;
  /** Whether volumes get the snapshots of each minute now. Absent means always. */
  readonly keepsHistory?: () => boolean;
}

export interface SizedPools extends Required<Pick<VolumeBackend, "detach" | "retire">> {
  readonly deps: SizedDeps;
  readonly pool: (volume: StoredVolume, signal: AbortSignal) => Promise<Pool>;
  readonly emptyStaged: (staged: StoredVolume, signal: AbortSignal) => Promise<string>;
}
