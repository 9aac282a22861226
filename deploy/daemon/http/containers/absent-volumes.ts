// Keeps a standalone container off an empty namesake of a service's volume. `volume ls` on a manager lists the volumes of
// all nodes, so a backup or migration with `run -v` would seem to succeed.

import type { AgentComponents } from "../../../../agent/index.ts";
import { preconditionError } from "../../../../proto/base/errors.ts";
import { shortList } from "../../../../proto/base/text.ts";
import { type Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import { isPlugin } from "../../../../proto/model/volume/drivers.ts";

const HOSTS_MAX = 5;

interface Deps {
  readonly volumes: Pick<AgentComponents["volumes"], "optionsOf">;
  readonly volumeReporter: Pick<AgentComponents["volumeReporter"], "elsewhere" | "isConnected" | "needed">;
}

/** Throws FailedPrecondition. Standalone containers must start without a leader, so they are not checked then. */
export async function checkNotElsewhere(
  { volumeReporter: cluster, volumes }: Deps,
  mounts: readonly Mount[],
  signal: AbortSignal,
): Promise<void> {
  for (const { source: name, type, volumeDriver, volumeOptions } of mounts) {
    const isOtherStorage = isPlugin(volumeDriver) || "device" in volumeOptions;
    if (type !== Mount_Type.VOLUME || name === "" || isOtherStorage || volumes.optionsOf(name) !== undefined) continue;
    const hosts = cluster.isConnected ? await cluster.elsewhere(name, signal) : undefined;
    if (hosts === undefined) return;
    if (hosts.length === 0) continue;
    const needed = await cluster.needed([name], signal);
    if (needed === "no leader" || needed.length === 0) continue;
    throw preconditionError(
      `volume ${name} of a service is on ${shortList(hosts, HOSTS_MAX)}, so this container would get an empty one: run ` +
        `it there, or use "tsswarm service run"; for a separate copy on this node, first run "tsswarm volume create ${name}"`,
    );
  }
}
