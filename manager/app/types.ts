// The daemon's interface to a manager: how to create one, its options and its methods. manager.ts implements it.

import type { Clock } from "../../proto/base/clock.ts";
import type { Disk } from "../../proto/base/disk.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { Random } from "../../proto/base/random.ts";
import type { WarningText } from "../../proto/base/warning.ts";
import type { DiskLock } from "../../proto/model/autolock/disk-lock.ts";
import type { NormalizedServiceSpec } from "../../proto/model/objects.ts";
import type { RecordSink } from "../../proto/model/redis/sink.ts";
import type { HeldImage, NeededImage } from "../../proto/gen/blobs.ts";
import type { MetricFamily } from "../../proto/model/monitoring/metrics.ts";
import type { EventSource } from "../../proto/model/monitoring/events.ts";
import type { RpcChannel } from "../../proto/rpc/channel.ts";
import type { RpcServer } from "../../proto/rpc/server.ts";
import type { Alerts } from "../features/alerts/alerts.ts";
import type { PostWebhook } from "../features/alerts/sender.ts";
import type { ExchangeNonce } from "../mechanisms/ca/tunnel-probe.ts";
import type { AcmeHttp } from "../features/certificates/acme.ts";
import type { BootstrapRequest, BootstrapResult } from "../lifecycle/membership/bootstrap.ts";
import type { History } from "../features/history/types.ts";
import type { TunnelPing } from "../mechanisms/dispatcher/liveness/host-probe.ts";
import type { ManagerNetwork } from "../mechanisms/peers/network.ts";
import type { HistoryQueries } from "../control/history/handlers.ts";
import type { VerifyImage } from "../../proto/model/users/images.ts";
import type { ImageExporter } from "../../proto/model/image/backup.ts";
import type { Repositories } from "../../proto/model/volume/repository.ts";
import type { QueryTag } from "../../proto/model/image/tag-query.ts";
import type { ClusterControl } from "../mechanisms/calls/cluster-control.ts";
import type { ImageLookupState } from "../lifecycle/users/images/lookup-state.ts";
import type { DashboardRoute } from "../mechanisms/routing/dashboard-route.ts";
import type { UserDirectory } from "../lifecycle/users/directory.ts";
import type { AuditedChange } from "../features/events/audit.ts";
import type { Audit } from "../lifecycle/stacks/expiry-audit.ts";
import type { ManagerMember } from "../persistence/replication/member-info.ts";
import type { RestoreGroupRequest } from "../features/state-backup/request.ts";

export interface GroupManagerOptions {
  /** The daemon's state directory. The manager uses `manager/` in it. */
  readonly stateDir: string;
  /** host:port where other managers reach this one. If it changed since the last run, it is announced to them. */
  readonly advertiseAddr: string;
  /** Connects to the manager at host:port, using this node's current certificate. */
  readonly dial: (addr: string) => RpcChannel;
  /** Probes the hosts of nodes behind NAT. */
  readonly pingTunnel?: TunnelPing;
  /** Tests the tunnel's port for hosts that join. */
  readonly exchangeNonce?: ExchangeNonce;
  /** Replaces gRPC over `dial`, for tests and the simulator. */
  readonly network?: ManagerNetwork;
  /** This node's connection to the cluster's Redis. */
  readonly redis?: RecordSink | undefined;
  /** If unset, no alerts are sent. */
  readonly postWebhook?: PostWebhook | undefined;
  /** If unset, ACME orders fail. */
  readonly acmeHttp?: AcmeHttp | undefined;
  /** If unset, deployers cannot run images from registries. */
  readonly verifyImage?: VerifyImage | undefined;
  readonly queryTag?: QueryTag | undefined;
  /** If unset, backup destinations cannot be used. */
  readonly repositories?: Repositories | undefined;
  readonly imageExporter?: ImageExporter | undefined;
  readonly audit?: Audit | undefined;
  readonly auditChange?: ((change: AuditedChange) => void) | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Encrypts the key rings while autolock is on. It must be unlocked. */
  readonly lock?: DiskLock | undefined;
  /** Defaults to the real disk. */
  readonly disk?: Disk;
  /** Defaults to 10,000. */
  readonly snapshotEvery?: number;
  /** Size of a log segment file. Defaults to 16 MiB. */
  readonly segmentBytes?: number;
  /** For tests: a pass that throws stops the manager instead of being skipped for that run. */
  readonly strict?: boolean;
}

/**
 * Joins a node with a new manager certificate to the Raft group. It must already be listening, because the leader
 * probes it.
 */
export interface JoinGroupRequest {
  readonly nodeId: string;
  readonly clusterId: string;
  /** host:port of known managers, tried in order. */
  readonly managers: readonly string[];
}

export interface ManagerState {
  readonly role: "leader" | "follower" | "candidate";
  readonly leader: { readonly nodeId: string; readonly addr: string } | undefined;
  readonly members: readonly ManagerMember[];
}

export interface GroupManager extends EventSource {
  readonly nodeId: string;
  readonly clusterId: string;
  /** The control API for the local socket. Calls are forwarded to the leader if this manager is not the leader. */
  readonly control: ClusterControl;
  readonly alerts: Pick<Alerts, "metrics"> | undefined;
  /** This manager's own history. Needs no leader. */
  readonly history: History;
  readonly queries: HistoryQueries;
  readonly users: UserDirectory;
  readonly dashboardRoute: DashboardRoute;
  /**
   * Aborts when this member is removed from the Raft group (demoted or replaced). The caller must then close the
   * manager.
   */
  readonly removed: AbortSignal;
  status(): ManagerState;
  /** Does not contact other managers. */
  metrics(signal: AbortSignal): Promise<readonly MetricFamily[]>;
  /** Reads this manager's copy of the state. Needs no leader. */
  lookupState(): ImageLookupState;
  /** Also reads this manager's copy. */
  serviceSpec(id: string): NormalizedServiceSpec | undefined;
  /**
   * Returns the images that services need, without a leader. Undefined unless this is the only manager and it has
   * applied its log.
   */
  neededImages(images: readonly HeldImage[]): readonly NeededImage[] | undefined;
  /** Calls the listener when `status` may have changed. Returns a function that unsubscribes. */
  subscribe(listener: () => void): () => void;
  /** Registers all manager services. The server may already be listening. */
  register(server: Pick<RpcServer, "add">): void;
  /** Runs until the signal aborts. Rejects if the log can no longer be written or an assertion fails. */
  run(signal: AbortSignal): Promise<void>;
  /**
   * Keeps the disk on the cluster's unlock key until the signal aborts. `renew` replaces the node's key and
   * certificate. Run it beside `run`.
   */
  followUnlockKey(renew: (signal: AbortSignal) => Promise<void>, signal: AbortSignal): Promise<void>;
  /** Removes the old key from the disk after each root CA rotation, until the signal aborts. `renew` is as above. */
  purgeOldRoots(renew: (signal: AbortSignal) => Promise<void>, signal: AbortSignal): Promise<void>;
  /**
   * Prepares to leave the cluster: transfers leadership, removes this member from the Raft group and demotes the node.
   * Throws FailedPrecondition if this is the last manager or the rest would lose quorum, and Unavailable without a
   * leader.
   */
  leave(signal: AbortSignal): Promise<void>;
  /** Whether a leader exists, or is elected within seconds, and a majority responds to it. */
  hasMajority(signal: AbortSignal): Promise<boolean>;
  /**
   * Transfers leadership before the daemon stops, if this manager leads and another one can take over. Never rejects.
   */
  handOver(signal: AbortSignal): Promise<void>;
  /**
   * Streams the state with all keys and secrets, encrypted. Throws Unavailable without a quorum, and InvalidArgument
   * without a passphrase.
   */
  backup(signal: AbortSignal, passphrase: string, warn?: (warning: WarningText) => void): AsyncIterable<Uint8Array>;
  /** Names the project files that services use and this node lacks. Returns "" if there are none. */
  missingFiles(): string;
  /**
   * Signs a certificate for this node with the CA key that every manager holds, for when all certificates have expired
   * and no manager can be called. Throws PermissionDenied if the local state does not list this node as a manager.
   */
  certifySelf(request: {
    readonly csrPem: string;
    readonly issuerDigest: string;
  }): Promise<{ readonly certPem: string; readonly caPem: string }>;
  /** Reconnects to the other managers after this node's certificate was renewed. */
  identityChanged(): void;
  /** Finishes pending writes and closes the files. Stop `run` first. */
  close(): Promise<void>;
}

export interface GroupManagers {
  /**
   * Opens the log in the state directory without starting anything. Returns undefined if there is no log, and throws
   * FailedPrecondition if it is corrupt.
   */
  open(options: GroupManagerOptions, signal: AbortSignal): Promise<GroupManager | undefined>;
  /** `swarm init`: atomically creates a single-manager cluster, its first node and that node's certificate. */
  create(
    options: GroupManagerOptions,
    request: BootstrapRequest,
    signal: AbortSignal,
  ): Promise<{ readonly manager: GroupManager; readonly made: BootstrapResult }>;
  /**
   * Joins the Raft group. Safe to repeat after a crash. Throws Unavailable after a minute, or fails at once if
   * rejected.
   */
  join(options: GroupManagerOptions, request: JoinGroupRequest, signal: AbortSignal): Promise<GroupManager>;
  /**
   * Makes the member in the state directory the only one, keeping its entire log. Throws FailedPrecondition if there is
   * no log.
   */
  forceNewCluster(options: GroupManagerOptions, signal: AbortSignal): Promise<GroupManager>;
  /**
   * Throws InvalidArgument for an invalid or incomplete backup, and AlreadyExists if the state directory holds a log.
   */
  restore(
    options: GroupManagerOptions,
    request: RestoreGroupRequest,
    signal: AbortSignal,
  ): Promise<{ readonly manager: GroupManager; readonly made: BootstrapResult }>;
}
