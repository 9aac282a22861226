// Reads the host's hosts file and resolver configuration.

import { unlessMissing } from "../../proto/base/disk.ts";
import { readStart } from "../../proto/base/small-file.ts";
import { parseResolvConf } from "./etc-files.ts";

const FILE_BYTES_MAX = 65_536;

/** The host's DNS servers, including loopback addresses. */
export async function hostDnsServers(): Promise<readonly string[]> {
  return parseResolvConf(await readBounded("/etc/resolv.conf")).servers;
}

export async function readBounded(path: string): Promise<string> {
  // The host may have no resolver configuration.
  return (await readStart(path, FILE_BYTES_MAX).catch(unlessMissing))?.toString("utf8") ?? "";
}
