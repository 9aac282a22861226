// Combines the filters that do not depend on a node's load, so that the nodes that pass them can be cached.

import { type Filter, acceptsAll } from "./filters.ts";
import type { NodeLoad } from "./node-load.ts";

export interface Eligibility {
  /** Equal keys select the same nodes. */
  readonly key: string;
  readonly includes: (load: NodeLoad) => boolean;
}

export function eligibilityOf(filters: readonly Filter[]): Eligibility {
  const cacheable = filters.filter(({ cacheKey }) => cacheKey !== undefined);
  return { key: cacheable.map(({ cacheKey }) => cacheKey).join("\n"), includes: (load) => acceptsAll(cacheable, load) };
}
