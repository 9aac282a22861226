// Checks a request's changes against every limit on a deployer's totals.

import { checkTotals } from "../limits.ts";
import type { Review } from "../review.ts";
import type { SpecChange } from "../service-change.ts";
import { checkStoredSize } from "../stored-size.ts";
import { checkBackupQuota } from "./backups.ts";
import { type DataBytes, checkVolumeQuota } from "./volumes.ts";

export function checkQuotas(review: Review, changes: readonly SpecChange[], dataBytes: DataBytes = new Map()): void {
  checkTotals(review, changes);
  checkStoredSize(review, changes);
  checkVolumeQuota(review, changes, dataBytes);
  checkBackupQuota(review, changes);
}
