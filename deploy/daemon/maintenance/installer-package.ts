// Finds out which package this daemon was installed from.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { HOST_ARCHITECTURE } from "../../../proto/base/host-architecture.ts";
import { readTextIfExists } from "../../../proto/base/optional-files.ts";
import type { PackageInfo } from "../../../proto/gen/maintenance.ts";

/** The installation's directory, which contains dist/. */
export const PROGRAMS: string = join(import.meta.dirname, import.meta.url.endsWith(".ts") ? "../../.." : "..");

/** Undefined for a clone. Call it at startup, because an upgrade replaces the files while the daemon runs. */
export async function installedPackage(programs: string = PROGRAMS): Promise<PackageInfo | undefined> {
  const version = (await readTextIfExists(join(programs, "package-version")))?.trim();
  if (version === undefined) return undefined;
  return { format: formatOf(programs), architecture: HOST_ARCHITECTURE, version };
}

function formatOf(programs: string): string {
  if (existsSync(join(programs, "installed-files"))) return "archive";
  // dpkg keeps the file list of a removed package, but not this script.
  return existsSync("/var/lib/dpkg/info/tsswarm.postinst") ? "deb" : "rpm";
}
