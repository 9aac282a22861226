// Answers a DNS-01 challenge: has the user's job set the TXT record, and waits until the name servers have it.
// Invariant: a record is stored before the job runs, so that any leader can remove it (remove.ts).

import { ChallengeRecord } from "../../../../proto/gen/certificates.ts";
import type { AcmeDns } from "../../../../proto/gen/route-specs.ts";
import { DNS_LIMITS_MS } from "../../../../proto/model/routes/acme-dns.ts";
import { AttemptFailed, type Job, type JobDeps } from "../job.ts";
import { type Location, type Query, checkServer, hasValue, locate } from "./authority.ts";
import type { DnsJobRuns } from "./job-runs.ts";
import type { QueryDns } from "./query.ts";
import { withoutRecord } from "./remove.ts";

export interface PublishDeps extends JobDeps {
  readonly dnsJob: DnsJobRuns;
  readonly queryDns: QueryDns;
}

const POLL_MS = 2_000;
/** A server that the leader cannot reach may still answer the CA, so it gets this long to receive the record. */
const UNREACHABLE_MS = 60_000;

/** Throws AttemptFailed or Superseded. */
export async function publishRecord(
  deps: PublishDeps,
  job: Job,
  { dns, orderUrl, value }: { readonly dns: AcmeDns; readonly orderUrl: string; readonly value: string },
): Promise<void> {
  const query: Query = (name, type, servers = dns.resolvers) => deps.queryDns({ name, type, servers }, job.signal);
  const location = await locate(query, `_acme-challenge.${job.host.replace(/^\*\./, "")}`);
  const record = ChallengeRecord.create({ job: dns.job, name: location.name, value, orderUrl });
  const store = (stored: ChallengeRecord): Promise<void> =>
    job.commit((certificate) => ({ dnsRecords: [...withoutRecord(certificate, record), stored] }));
  await store(record);
  try {
    await deps.dnsJob.run({ action: "set", record, check: () => job.checkUsed() }, job.signal);
    await untilVisible(deps, job, { ...location, query, value });
  } catch (error) {
    if (error instanceof AttemptFailed) await store({ ...record, orderUrl: "" });
    throw error;
  }
}

async function untilVisible(
  { clock }: PublishDeps,
  job: Job,
  { name, query, servers, value }: Location & { readonly query: Query; readonly value: string },
): Promise<void> {
  const startMs = clock.monotonicMs();
  for (;;) {
    const states = await Promise.all(servers.map((server) => checkServer(query, server, { name, value })));
    job.checkUsed();
    if (states.length > 0 && states.every((state) => state === "present")) return;
    const waitedMs = clock.monotonicMs() - startMs;
    const behind = servers[states.indexOf("absent")];
    if (behind === undefined && waitedMs >= UNREACHABLE_MS)
      if (states.includes("present") || hasValue(await query(name, "TXT"), value)) return;
    if (waitedMs >= DNS_LIMITS_MS.record)
      throw new AttemptFailed(
        `the TXT record ${name} did not appear on ${behind?.name ?? "any name server that the leader can reach"} within ${DNS_LIMITS_MS.record / 60_000} minutes: check that the DNS job changes this zone, or set --acme-dns-resolver if the CA sees other servers`,
        { kind: "transient" },
      );
    await clock.sleep(POLL_MS, job.signal);
  }
}
