// The parts that run more than once: for each earlier release, and for each HAProxy.

import { HAPROXY_VARIABLE } from "../../deploy/config-file.ts";
import { OLDEST_LEVEL } from "../../proto/model/levels.ts";
import { NEWEST_HAPROXY } from "../http/support/programs.ts";
import { RELEASES, UPGRADE_FROM, releasesNamed } from "../releases/releases.ts";
import { cachePath } from "../support/setup-cache.ts";
import { type FileList, type Scope, type Variant, isListed } from "./part.ts";

/** Only the preceding release can be upgraded node by node. The others have one test, which stops all daemons. */
export function upgradeVariants(): readonly Variant[] {
  return releasesNamed().map(({ level, version }) => ({
    suffix: `-from-${version}`,
    env: { [UPGRADE_FROM]: version },
    isCore: version === RELEASES.at(-1)?.version,
    has: (file) => file.endsWith("/together.test.ts") === level < OLDEST_LEVEL,
  }));
}

/** Every file runs with the bundled HAProxy, and the loopback and process tests again with the newest one. */
export function haproxyVariants(): readonly Variant[] {
  const env = { [HAPROXY_VARIABLE]: cachePath(NEWEST_HAPROXY) };
  return [
    { suffix: "", env: {}, isCore: true, has: () => true },
    { suffix: "-newest", env, isCore: false, has: (file) => /\bhttp\/(haproxy\/|process)/.test(file) },
  ];
}

/** The files that match `pattern` run again on btrfs and vfs, unless the environment selects one driver for all files. */
export function storageVariants(pattern: RegExp, core: FileList = {}): readonly Variant[] {
  const others = process.env["TSSWARM_TEST_STORAGE_DRIVER"] === undefined ? ["btrfs", "vfs"] : [];
  return [
    { suffix: "", env: {}, isCore: true, has: () => true },
    ...others.map((driver) => ({
      suffix: `-${driver}`,
      env: { TSSWARM_TEST_STORAGE_DRIVER: driver },
      isCore: true,
      has: (file: string, scope: Scope) => (scope === "full" ? pattern.test(file) : isListed(core, file)),
    })),
  ];
}
