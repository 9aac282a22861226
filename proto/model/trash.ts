// The items of the trash, and how long it keeps them.

import type { Meta } from "../gen/objects.ts";
import type { ClusterSpec } from "../gen/specs.ts";
import type { TrashItem } from "../gen/trash.ts";

export type NormalizedTrashItem = TrashItem & { readonly meta: Meta };

export const TRASH_PERIOD_DEFAULT_MS: number = 3 * 86_400_000;

export function trashPeriodOf(spec: Pick<ClusterSpec, "trashPeriodMs"> | undefined): number {
  return spec?.trashPeriodMs ?? TRASH_PERIOD_DEFAULT_MS;
}

/** "replaced" is a volume's data that other data has overwritten. */
export const TRASH_KINDS = ["volume", "replaced", "backups", "stack", "secret", "config", "variables"] as const;
export type TrashKind = (typeof TRASH_KINDS)[number];

/** The most items that one call purges. */
export const PURGE_ITEMS_MAX = 100;

export function shortTrashId(id: string): string {
  return id.slice(0, 12);
}
