// What a Compose file may do on this host and in builds: the `--allow` values that give consent.

import type { Privilege } from "../../../../proto/model/service/privileges.ts";

/** Except for network.metadata, the names are those of `docker buildx bake --allow`. */
export const BUILD_PRIVILEGES = ["network.host", "network.metadata", "security.insecure", "ssh"] as const;
export const READ_PREFIX = "fs.read=";

export type BuildPrivilege = (typeof BUILD_PRIVILEGES)[number];
export type Consent = Privilege | BuildPrivilege | `${typeof READ_PREFIX}${string}`;

export interface ConsentOptions {
  readonly allow?: readonly Consent[] | undefined;
}
