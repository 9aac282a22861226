// Chooses the image port if --image-port is not set. The default is also Docker Swarm's gossip port, and a dockerd that
// finds it taken silently loses service discovery, so a host with dockerd uses the next one. A node that has served
// images on the default port since 0.2.0 keeps it, because firewalls may allow no other.

import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import type { DaemonOptions } from "../settings/options.ts";

/** An empty file that says that this node is not tied to the default port. */
const MARKER = "image-port-automatic";

export interface ImagePortHost {
  readonly hasDockerd: boolean;
  /** Whether 0.2.0 or later has used the state directory before. */
  readonly isStateKnown: boolean;
}

export async function chooseImagePort(options: DaemonOptions, host: ImagePortHost): Promise<number> {
  const { imagePort, isImagePortSet, stateDir } = options;
  const isUpgraded = host.isStateKnown && existsSync(join(stateDir, "node")) && !existsSync(join(stateDir, MARKER));
  if (!isUpgraded) await releaseDefaultImagePort(stateDir);
  return isImagePortSet || isUpgraded || !host.hasDockerd ? imagePort : DEFAULTS.imagePortBesideDocker;
}

/** From the next start on, the node leaves the default port to dockerd. */
export async function releaseDefaultImagePort(stateDir: string): Promise<void> {
  await writeFile(join(stateDir, MARKER), "", { mode: 0o600 }).catch((error: unknown) => {
    // The daemon must start on a full disk.
    if (!isDiskFull(error)) throw error;
  });
}
