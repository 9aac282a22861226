// Builds rpms without files, with the real rpmbuild.

import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";

/** What a Rocky, Alma or Fedora host has, and rpm's empty database on Debian lacks. */
export const RPM_BASE = {
  name: "base",
  provides: "/bin/sh, glibc = 2.34, libgcc, libstdc++, coreutils, findutils, grep, sed, util-linux, rsync",
};

/** Works in `dir`, and returns the path of version 0.4.0-1. */
export function standInRpm(dir: string, { name = "tsswarm", architecture = "noarch", provides = "nothing" }): string {
  const spec = join(dir, "stand-in.spec");
  const tags = `Name: ${name}\nVersion: 0.4.0\nRelease: 1\nSummary: none\nLicense: none\nProvides: ${provides}`;
  writeFileSync(spec, `${tags}\n%description\n%files\n`);
  const paths = ["--define", `_topdir ${dir}`, "--dbpath", join(dir, "db")];
  execFileSync("rpmbuild", ["-bb", "--quiet", "--target", `${architecture}-linux`, ...paths, spec]);
  return join(dir, "RPMS", architecture, `${name}-0.4.0-1.${architecture}.rpm`);
}
