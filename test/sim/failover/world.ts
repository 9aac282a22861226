// What the parts of the failover workload share.

import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import type { NormalizedServiceSpec, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import type { NormalizedVolumeJob } from "../../../proto/model/volume/objects.ts";
import { local, specOf } from "../../support/clusters/volume-cluster.ts";
import type { BackupWorld } from "../backups/world.ts";
import type { FailoverChecks } from "./checks.ts";
import type { Host } from "./host.ts";
import type { Links } from "./links.ts";

export const SERVICE = "db";
export const VOLUME = "data";

export interface World extends BackupWorld {
  readonly links: Links;
  readonly failovers: FailoverChecks;
  /** By node ID. */
  readonly workers: ReadonlyMap<string, Host>;
}

export interface Settings {
  /** 0 turns automatic failover off. The default is the minimum. */
  readonly maxLossSeconds?: number;
  readonly replicas?: number;
  /** The service gets a second volume. */
  readonly isGroup?: boolean;
}

export function serviceSpec(settings: Settings): NormalizedServiceSpec {
  return specWith(SERVICE, settings.isGroup === true ? [VOLUME, "wal"] : [VOLUME], settings);
}

/** Another service of the same failover group. */
export function memberSpec(): NormalizedServiceSpec {
  return specWith("web", ["uploads"], { isGroup: true });
}

function specWith(name: string, volumes: readonly string[], settings: Settings): NormalizedServiceSpec {
  const { isGroup = false, maxLossSeconds = 50, replicas = 2 } = settings;
  const group = isGroup && { "failover-group": "shop" };
  const failover = maxLossSeconds > 0 && { "failover-max-loss": `${maxLossSeconds}s`, ...group };
  const volumeOptions = { size: "1G", replicas: String(replicas), "replica-interval": "10s", ...failover };
  const mounts = volumes.map((volume) => local(volume, { target: `/${volume}`, volumeOptions }));
  // The data changes its node, so checks.ts follows it instead of hosts.ts.
  return specOf(name, mounts, { labels: { exempt: "empty" } });
}

export function homeIn(view: ReadTx): NormalizedVolumeCopy | undefined {
  return view.volumes.byName(VOLUME).find(({ homeOf }) => homeOf.length > 0);
}

export function armedIn(view: ReadTx): NormalizedVolumeJob | undefined {
  return view.volumeJobs.byVolume(VOLUME).find(({ armed }) => armed);
}
