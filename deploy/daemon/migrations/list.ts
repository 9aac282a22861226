// The migrations of the node's files, in the order in which they run. None is ever removed, because a node can be
// upgraded from any release.

import { APPARMOR_PROFILES } from "./containers.ts";
import type { NodeMigration } from "./migration.ts";
import { BOUND_PORTS, CHOSEN_ADDRESS, IMAGE_PORT, NETWORK_TABLE } from "./network.ts";

export const NODE_MIGRATIONS: readonly NodeMigration[] = [
  // Level 5
  IMAGE_PORT,
  CHOSEN_ADDRESS,
  BOUND_PORTS,
  NETWORK_TABLE,
  APPARMOR_PROFILES,
];
