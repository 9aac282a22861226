// The DNS job of the simulated cluster, and the name servers that its tasks change. In the end no TXT record is left.

import { createService } from "../../../../manager/lifecycle/services/services.ts";
import { ReplicatedJob } from "../../../../proto/gen/specs.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import { specOf } from "../../../support/clusters/volume-cluster.ts";
import type { FakeDns } from "../../../unit/manager/features/certificates/fake-dns.ts";
import type { Feature, World } from "../feature.ts";

export const DNS_JOB = "dns";

export function dnsJob({ fork }: World, dns: FakeDns): Feature {
  const random = fork();
  const applied = new Set<string>();
  /** A restored cluster does not know the records that were set after its backup. */
  let isRestored = false;
  return {
    fill: async (store) => {
      const spec = specOf(DNS_JOB, [], { mode: { $case: "replicatedJob", value: ReplicatedJob.create() } });
      const task = { ...spec.task, container: { ...spec.task.container, image: "job:1" } };
      await createService({ store, random }, { spec: { ...spec, task } }, LOCAL);
    },
    restored: () => void (isRestored = true),
    look: ({ services, tasks }) => {
      for (const task of services.byName(DNS_JOB).flatMap(({ id }) => tasks.byService(id))) {
        if (task.status.state !== TaskState.COMPLETE || applied.has(task.id)) continue;
        applied.add(task.id);
        dns.apply(task);
      }
    },
    phases: { "certificate: TXT record": (view) => view.certificates.all().some((each) => each.dnsRecords.length > 0) },
    restProblem: (view) => {
      const stored = view.certificates.all().flatMap(({ dnsRecords }) => dnsRecords.map(({ name }) => name));
      const [left] = [...stored, ...(isRestored ? [] : dns.txt())];
      return left && `the record ${left} is left over`;
    },
  };
}
