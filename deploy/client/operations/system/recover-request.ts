// The request and progress of `recoverCluster`.

import type { WarningText } from "../../../../proto/base/warning.ts";
import type { Recovery, RecoveryStatus } from "../../../../proto/gen/recovery.ts";
import type { BackupImageLoaded } from "./images.ts";
import type { RepositorySource } from "./source.ts";
import type { RoutersAwaited } from "./warnings.ts";

/** To continue a recovery, the repository is needed only to load missing images again. */
export interface ClusterRecoveryRequest extends RepositorySource {
  readonly listenAddr?: string | undefined;
  readonly advertiseAddr?: string | undefined;
  /** Recovers a copy that leaves the running cluster and the repository alone. */
  readonly rehearse?: boolean | undefined;
  /** Volumes that are not restored, so that their tasks start with empty ones. */
  readonly skip?: readonly string[] | undefined;
  /** Resolves once nodes can join. */
  readonly detach?: boolean | undefined;
  /** How long to wait without progress. Default: 1 hour. */
  readonly timeoutMs?: number | undefined;
  /** Called after the event "plan" and before any change, and throws to decline. A new recovery fails without it. */
  readonly confirm?: ((question: WarningText) => Promise<void>) | undefined;
}

/** The events "unlock-key" and "join-tokens" contain secrets. */
export type ClusterRecoveryProgress =
  | BackupImageLoaded
  | RoutersAwaited
  | { readonly kind: "reading-backups" | "restoring-state" | "state-restored" }
  | { readonly kind: "plan"; readonly clusterId: string; readonly recovery: Recovery }
  /** With autolock, the daemon needs this key after its next restart. */
  | { readonly kind: "unlock-key"; readonly key: string }
  | { readonly kind: "resumed"; readonly recovery: Recovery }
  /** New nodes can join at `addr` from now on. `manager` is set if the lost cluster had other managers. */
  | { readonly kind: "join-tokens"; readonly addr: string; readonly worker: string; readonly manager?: string }
  | ({ readonly kind: "recovery" } & RecoveryStatus)
  /** The wait failed or was aborted, and the leader continues the recovery. */
  | { readonly kind: "detached" };
