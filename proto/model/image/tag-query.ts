// How the leader asks its node's registry client what a tag points to.

import type { RegistryRights } from "../users/images.ts";

export interface TagQuery extends RegistryRights {
  /** "registry.example/web:1" */
  readonly tag: string;
  /** Also read the entries of an index, which costs a GET request for each new index. */
  readonly withEntries: boolean;
}

export interface TagTarget {
  readonly digest: string;
  /** The digests of an index's manifests, if requested. */
  readonly entries: readonly string[];
}

/** The result is never older than the call. Rejects with the registry's error. */
export type QueryTag = (query: TagQuery, signal: AbortSignal) => Promise<TagTarget>;
