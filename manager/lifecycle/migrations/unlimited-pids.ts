// Notes the services whose stack files may have a process limit of -1, which 0.4.0 stored as 0. See
// manager/lifecycle/services/inherited-pids.ts.

import type { Migration } from "./migration.ts";

export const UNLIMITED_PIDS: Migration = {
  name: "services without a process limit",
  level: 5,
  when: "after the upgrade",
  changes: {
    service: (service) =>
      service.spec.task.limits.pids === 0 ? { ...service, unlimitedVersion: service.specVersion } : service,
  },
};
