// Reads the host's hosts file and resolver configuration.

import { hasErrno } from "../../proto/base/errors.ts";
import { readStart } from "../../proto/base/small-file.ts";
import { parseResolvConf } from "./etc-files.ts";

const FILE_BYTES_MAX = 65_536;

/** The host's DNS servers, including loopback addresses. */
export async function hostDnsServers(): Promise<readonly string[]> {
  return parseResolvConf(await readBounded("/etc/resolv.conf")).servers;
}

export async function readBounded(path: string): Promise<string> {
  try {
    return (await readStart(path, FILE_BYTES_MAX)).toString("utf8");
  } catch (error) {
    // The host has no resolver configuration.
    if (hasErrno(error, "ENOENT")) return "";
    throw error;
  }
}
