// The sources of every feature's long operations. Of several that block a request, the first is reported.

import { caRotations } from "../../mechanisms/ca/operations.ts";
import { dockerMigrations } from "../../features/maintenance/docker-migrations.ts";
import { reboots, upgrades } from "../../features/maintenance/operations.ts";
import { replacements, roleChanges } from "../../lifecycle/membership/operations.ts";
import type { Operations } from "../../operations/blockers.ts";
import { drains, updates } from "../../mechanisms/orchestrator/operations.ts";
import { deploys } from "../../lifecycle/stacks/rollout/operations.ts";
import { VOLUME_OPERATIONS } from "../../mechanisms/volumes/operations/sources.ts";

export const OPERATIONS: Operations = [
  upgrades,
  reboots,
  dockerMigrations,
  deploys,
  updates,
  drains,
  ...VOLUME_OPERATIONS,
  replacements,
  roleChanges,
  caRotations,
];
