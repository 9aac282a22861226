// What the daemon gives the agent's components.

import type { StorageDriver } from "../../native/index.ts";
import type { Clock } from "../../proto/base/clock.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { Random } from "../../proto/base/random.ts";
import type { AddressPool, GenericResource, RegistryLogin, Ulimit } from "../../proto/gen/specs.ts";
import type { ReservedPort } from "../../proto/model/network/reserved-ports.ts";
import type { ClusterNeedsOptions } from "../image/cleanup/cluster-needs.ts";
import type { ImageStoreOptions } from "../image/store/image-store.ts";
import type { ImageLookupOptions } from "../image/lookup/lookup.ts";
import type { RegistryClientOptions } from "../image/registry/client.ts";

export interface AgentComponentsOptions extends Required<Pick<ClusterNeedsOptions, "querySoleManager">> {
  readonly stateDir: string;
  readonly storage: StorageDriver;
  /** Why the node has this storage driver. */
  readonly storageReason: string;
  readonly defaultStorageOptions: Readonly<Record<string, string>>;
  readonly runDir: string;
  readonly cgroupParent: string;
  readonly version: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly genericResources: readonly GenericResource[];
  readonly defaultUlimits: readonly Ulimit[];
  /** The value of --userns-remap, if it is set. */
  readonly usernsRemap?: string | undefined;
  readonly cdiSpecDirs: readonly string[];
  readonly pluginDirs: readonly string[];
  /** The default bridge's address with its prefix length. Undefined to choose one. */
  readonly bip: string | undefined;
  readonly defaultAddressPools: readonly AddressPool[];
  readonly imagePort: number;
  /** Undefined for the bundled HAProxy. */
  readonly haproxyPath?: string | undefined;
  readonly ipForwardNoDrop: boolean;
  readonly blocksInheritedMetadata: boolean;
  readonly imageCleaning: NonNullable<ImageStoreOptions["cleaning"]>;
  readonly buildCacheBytes: number | undefined;
  /** Other ports that the daemon listens on. Containers cannot publish them. */
  readonly daemonPorts: readonly ReservedPort[];
  readonly dockerSocket: string;
  /** True if stats are sampled often enough that cgroup files should stay open. */
  readonly keepsStatsFilesOpen: boolean;
  readonly registries: Pick<RegistryClientOptions, "settings" | "environment">;
  /** The credentials that root has stored on this host. */
  readonly hostCredentials: (registry: string, signal: AbortSignal) => Promise<readonly RegistryLogin[]>;
  /** The credentials in the cluster's store. Empty on a node that is not a manager. */
  readonly managerCredentials: (registry: string, serviceId: string) => readonly RegistryLogin[];
  readonly pinnedAs: ImageLookupOptions["pinnedAs"];
  readonly isDiskNearlyFull: () => Promise<boolean>;
  /** Whether an unfinished upgrade may yet return the node to the preceding release. */
  readonly mayRollBack: () => boolean;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export interface SubsystemOptions extends AgentComponentsOptions {
  readonly hostname: string;
  readonly isMember: () => boolean;
  /** Aborts when the daemon stops. */
  readonly signal: AbortSignal;
}
