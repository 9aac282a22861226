// What managers know of the record of a migration from Docker, which the CLI stores as a config of gzipped JSON.

import { STACK_LABEL } from "./service/stack.ts";

export const MIGRATION_LABEL = "tsswarm.migration";

/** A deployer can create a config with any label, but only in a stack. */
export function isMigrationRecord(labels: Readonly<Record<string, string>>): boolean {
  return labels[MIGRATION_LABEL] !== undefined && labels[STACK_LABEL] === undefined;
}
