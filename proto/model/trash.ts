// The items of the trash, and how long it keeps them.

import type { Meta } from "../gen/objects.ts";
import type { ClusterSpec } from "../gen/specs.ts";
import type { TrashItem } from "../gen/trash.ts";

export type NormalizedTrashItem = TrashItem & { readonly meta: Meta };

export const TRASH_PERIOD_DEFAULT_MS: number = 3 * 86_400_000;

export function trashPeriodOf(spec: Pick<ClusterSpec, "trashPeriodMs"> | undefined): number {
  return spec?.trashPeriodMs ?? TRASH_PERIOD_DEFAULT_MS;
}
