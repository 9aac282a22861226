// Checks a request's changes against every limit on a deployer's totals.

import { checkTotals } from "../limits.ts";
import type { Review } from "../review.ts";
import type { SpecChange } from "../service-change.ts";
import { checkStoredSize } from "../stored-size.ts";
import { checkBackupQuota } from "./backups.ts";
import { checkVolumeQuota } from "./volumes.ts";

export function checkQuotas(review: Review, changes: readonly SpecChange[]): void {
  checkTotals(review, changes);
  checkStoredSize(review, changes);
  checkVolumeQuota(review, changes);
  checkBackupQuota(review, changes);
}
