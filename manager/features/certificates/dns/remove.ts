// Removes the TXT records that no order needs any more. This continues after the route or the ACME settings are gone.

import type { Logger } from "../../../../proto/base/log.ts";
import type { Certificate, ChallengeRecord } from "../../../../proto/gen/certificates.ts";
import { AttemptFailed, type Job, type JobDeps } from "../job.ts";
import type { DnsJobRuns } from "./job-runs.ts";

const RETRY_FIRST_MS = 60_000;
/** The delay doubles each time, so the attempts take about 17 hours. */
const ATTEMPTS_MAX = 11;

/** The obsolete record whose removal is due first. */
export function nextRemoval({ dnsRecords, order, unusedSinceMs }: Certificate): ChallengeRecord | undefined {
  return dnsRecords
    .filter(({ orderUrl }) => orderUrl !== order?.url || unusedSinceMs > 0)
    .sort((a, b) => a.retryAtMs - b.retryAtMs)[0];
}

export function withoutRecord({ dnsRecords }: Certificate, record: ChallengeRecord): readonly ChallengeRecord[] {
  return dnsRecords.filter(
    ({ job, name, value }) => job !== record.job || name !== record.name || value !== record.value,
  );
}

export async function removeRecord(
  { clock, dnsJob, logger, store }: JobDeps & { readonly dnsJob: DnsJobRuns; readonly logger: Logger },
  { id, signal }: Job,
): Promise<void> {
  const certificate = store.view().certificates.get(id);
  const record = certificate && nextRemoval(certificate);
  if (record === undefined) return;
  const left: ChallengeRecord[] = [];
  try {
    await dnsJob.run({ action: "remove", record }, signal);
  } catch (error) {
    if (!(error instanceof AttemptFailed)) throw error;
    const { failures, name, value } = record;
    const retryAtMs = clock.now() + RETRY_FIRST_MS * 2 ** failures;
    if (failures + 1 < ATTEMPTS_MAX) left.push({ ...record, orderUrl: "", failures: failures + 1, retryAtMs });
    const next = left.length > 0 ? "retrying" : "remove it by hand";
    logger.warn(`failed to remove a TXT record; ${next}`, { name, value, error: error.message });
  }
  await store.update((tx) => {
    const stored = tx.certificates.get(id);
    if (stored !== undefined)
      tx.certificates.update({ ...stored, dnsRecords: [...withoutRecord(stored, record), ...left] });
  });
}
