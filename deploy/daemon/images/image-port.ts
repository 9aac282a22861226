// Chooses the image port if --image-port is not set. The default is also Docker Swarm's gossip port, and a dockerd that
// finds it taken silently loses service discovery, so a host with dockerd uses the next one. A node without the marker
// keeps the default (migrations/network.ts).

import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import type { DaemonOptions } from "../settings/options.ts";

/** An empty file that says that this node is not tied to the default port. */
const MARKER = "image-port-automatic";

export function chooseImagePort(options: DaemonOptions, { hasDockerd }: { readonly hasDockerd: boolean }): number {
  const { imagePort, isImagePortSet, stateDir } = options;
  const isFree = !isImagePortSet && existsSync(join(stateDir, MARKER));
  return isFree && hasDockerd ? DEFAULTS.imagePortBesideDocker : imagePort;
}

/** From the next start on, the node leaves the default port to dockerd. */
export async function releaseDefaultImagePort(stateDir: string): Promise<void> {
  await writeFile(join(stateDir, MARKER), "", { mode: 0o600 }).catch((error: unknown) => {
    // The daemon must start on a full disk.
    if (!isDiskFull(error)) throw error;
  });
}
