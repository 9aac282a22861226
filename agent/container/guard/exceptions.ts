// Derives from a container's settings, or from its record, which of the network guards spare it.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { containerCapabilities } from "../../../native/index.ts";
import { namesIn } from "../../../proto/base/optional-files.ts";
import type { ContainerSpec } from "../../../proto/gen/specs.ts";
import type { MetadataAccess } from "../../../proto/model/network/metadata.ts";
import { readRecord } from "../record.ts";

const FORWARDING = /^net.ipv[46].(?:ip_forward|conf.+forwarding)$/;

/** Whether it was set up to route or to take other addresses, as VPNs and keepalived are. */
export function managesNetwork(spec: ContainerSpec, isPrivileged: boolean): boolean {
  return (
    isPrivileged ||
    containerCapabilities({ add: spec.capabilityAdd, drop: spec.capabilityDrop }).includes("CAP_NET_ADMIN") ||
    Object.entries(spec.sysctls).some(([name, value]) => FORWARDING.test(name) && value !== "0")
  );
}

/** Yields the addresses (CIDR) and the access of each container in these directories that has not exited. 0.4.0 recorded no access. */
export async function* recordedAccess(dirs: readonly string[]): AsyncGenerator<{
  readonly id: string;
  readonly addresses: readonly string[];
  readonly metadata: MetadataAccess | undefined;
}> {
  for (const dir of dirs)
    for (const id of await namesIn(dir)) {
      // A record that cannot be read is reported when its container is adopted.
      const record = existsSync(join(dir, id, "exit.json"))
        ? undefined
        : await readRecord(join(dir, id)).catch(() => undefined);
      if (typeof record === "object") yield { id, addresses: record.addresses, metadata: record.metadata };
    }
}
