// Describes one migration of the node's files. list.ts has them all, and run.ts applies them.

import type { HostNetwork } from "../addresses/address-change.ts";

export interface MigratedNode {
  readonly stateDir: string;
  /** From level.json. It is 0 for a new directory, and for one of 0.1.0. */
  readonly level: number;
  readonly networks: readonly HostNetwork[];
}

export interface NodeMigration {
  /** Names it in errors. */
  readonly name: string;
  /** The level of the release that added it. It runs at every start until the directory needs that level. */
  readonly level: number;
  /**
   * Invariant: it replaces files atomically, a second run writes nothing, and the previous release reads the result the
   * same way. It leaves a damaged file to that file's reader.
   */
  readonly run: (node: MigratedNode) => Promise<void>;
}
