// Finds the job that sets the DNS records for ACME's DNS-01 challenge.

import type { NormalizedService } from "../../../proto/model/objects.ts";
import { completionsOf, scheduleOf } from "../../../proto/model/service/mode.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** Returns the service, or why it cannot be the DNS job. */
export function findDnsJob(view: ReadTx, name: string): NormalizedService | string {
  const service = liveServiceNamed(view, name);
  if (service === undefined)
    return `the DNS job ${name} does not exist: create it, or name another with \`tsswarm swarm update --acme-dns-job\``;
  if (completionsOf(service.spec) === 0 && scheduleOf(service.spec) === undefined) return service;
  return `service ${name} cannot be the DNS job: it needs --mode replicated-job, --replicas 0 and no schedule`;
}
