// Checks a host's DNS before an order, and explains a failed validation. The CA may see other records than the leader
// does, so the check only delays an order.

import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import type { Certificate } from "../../../proto/gen/certificates.ts";
import { routerPorts } from "../../../proto/model/routes/defaults.ts";
import type { AcmeProblem } from "./acme.ts";
import { AttemptFailed, type Job, type JobDeps } from "./job.ts";
import { acmeOf } from "../../mechanisms/routing/certificates/origin.ts";
import { DNS_WAITS_MAX } from "../../mechanisms/routing/certificates/schedule.ts";

export interface DnsDeps extends JobDeps {
  /** Returns the host's addresses, or none if it has no record. Throws if the resolver fails. */
  readonly lookup: (host: string) => Promise<readonly string[]>;
}

const LOOKUP_MS = 5_000;

/** Throws AttemptFailed if an order should wait for the host's record. */
export async function checkDns(deps: DnsDeps, job: Job, { chainPem, failure }: Certificate): Promise<void> {
  // A host that has a certificate, or a CA that may be private, probably has DNS that works for the CA.
  const isTrusted = chainPem !== "" || acmeOf(deps.store.view())?.directoryUrl !== "";
  const { dnsWaits = 0, rejections = 0 } = failure ?? {};
  if ((isTrusted && rejections === 0) || dnsWaits >= DNS_WAITS_MAX) return;
  if ((await addressesOf(deps, job))?.length !== 0) return;
  // If the CA has rejected an order, its message stays, because the CA may see a record that the leader does not.
  throw new AttemptFailed(rejections > 0 && failure !== undefined ? failure.message : noRecord(job.host), {
    kind: "dns",
  });
}

export async function validationAdvice(deps: DnsDeps, job: Job, { type }: AcmeProblem): Promise<string> {
  if (type === "caa") return `a CAA record of ${job.host} or a parent domain forbids this CA: add one that allows it`;
  if (type === "serverInternal") return "the validation failed inside the CA";
  if (job.dns !== undefined)
    return "the CA did not find the TXT record: check that the DNS job changes the zone that the CA sees";
  const addresses = await addressesOf(deps, job);
  if (addresses?.length === 0) return noRecord(job.host);
  if (type === "dns") return `the CA cannot resolve ${job.host}: check its public records, name servers and DNSSEC`;
  const { httpPort } = routerPorts(deps.store.view().clusters.all()[0]?.spec.router);
  const where = addresses === undefined ? job.host : `${job.host} (${addresses.slice(0, 4).join(", ")})`;
  return `port 80 of ${where} must be open to the CA and lead to port ${httpPort} of a router`;
}

function noRecord(host: string): string {
  return `${host} has no DNS record: add an A or AAAA record with a router's address, or use tls=internal`;
}

async function addressesOf({ clock, lookup }: DnsDeps, job: Job): Promise<readonly string[] | undefined> {
  try {
    const deadline = { clock, ms: LOOKUP_MS, what: "the lookup", parent: job.signal };
    return await withDeadline(deadline, (stop) => abortable(lookup(job.host), stop));
  } catch {
    // A resolver that fails says nothing about the host.
    return undefined;
  }
}
