// A request to create a single-manager cluster from a backup. The backup's other managers become workers.

import type { Recovery } from "../../../proto/gen/recovery.ts";
import type { BackupRepository } from "../../../proto/gen/backup-specs.ts";
import type { MissingImage } from "../../../proto/gen/backups.ts";
import type { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import type { ProtectionInUse } from "../../../proto/gen/dispatcher.ts";

/** What `system restore --rebuild` adds to a restore of the state. */
export interface RecoveryStart {
  readonly missingImages: readonly MissingImage[];
  readonly recovery: Recovery;
  /** The destination that the state came from, and where it is now. */
  readonly destinationId: string;
  readonly repository: BackupRepository;
}

export interface RestoreGroupRequest {
  /** Removes the backup's nodes, and has the leader restore the volumes. It needs `apply`. */
  readonly recovery?: RecoveryStart | undefined;
  readonly backup: AsyncIterable<Uint8Array>;
  /** Skips the restore hold: tasks that differ from the backup are removed as soon as their nodes connect. */
  readonly apply?: boolean;
  /** This host's name. A node in the backup with this name and this node's address is taken to be this host. */
  readonly hostname?: string;
  /** From the last cluster that this host was in. */
  readonly protection?: ProtectionInUse | undefined;
  /** Required for an encrypted backup. */
  readonly passphrase?: string;
  /** This node's id: either a node in the backup or a new one. */
  readonly nodeId: string;
  readonly availability: NodeSpec_Availability;
  /** Signing request for this node's key, which gets a manager certificate of the restored cluster. */
  readonly csrPem: string;
}
