// What a node needs to carry out the leader's orders for its host.

import type { HostReport_Progress, PackageInfo } from "../../../proto/gen/maintenance.ts";
import type { Installer } from "./installer.ts";
import type { PackageStore } from "./packages.ts";
import type { Systemd } from "./systemd.ts";

export interface HostDeps {
  readonly stateDir: string;
  readonly bootId: string;
  /** What this daemon was started from. The files on disk may already be another package's. */
  readonly installed: PackageInfo | undefined;
  readonly packages: PackageStore;
  readonly installer: Pick<Installer, "confirm" | "finish" | "rollBack" | "start" | "status">;
  readonly systemd: Systemd;
  /** Rejects unless a fresh container runs. */
  readonly verify: (signal: AbortSignal) => Promise<void>;
  /** Rejects if this release cannot pull the images that are in use, for a reason that the previous one accepted. */
  readonly checkPulls: (signal: AbortSignal) => Promise<void>;
}

export interface OrderResult {
  readonly progress: HostReport_Progress;
  readonly error?: string;
}
