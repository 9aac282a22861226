// Downloads a package of a Debian suite and its libraries, for any architecture, without changing the host's apt.

import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { preconditionError } from "../../../proto/base/errors.ts";
import { privateAptOptions, runTool } from "../package/downloads.ts";

const KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg";
/** The last one holds the copyright file of GCC's libraries. */
const LIBRARY_PACKAGES = /(?<=^Inst )(lib\S+|zlib\S+|gcc-\d+-base)/gm;

export interface UnpackedPackage {
  readonly name: string;
  readonly deb: string;
  readonly root: string;
}

/** Unpacks each package to its own directory below `dir`. apt verifies them against Debian's signatures. */
export function unpackWithLibraries({
  architecture,
  dir,
  name,
  suite,
}: Readonly<Record<"name" | "architecture" | "suite" | "dir", string>>): readonly UnpackedPackage[] {
  if (!existsSync(KEYRING))
    throw preconditionError(`cannot download ${name}: install the package debian-archive-keyring`);
  const [list, debs] = [join(dir, "sources.list"), join(dir, "debs")];
  mkdirSync(debs, { recursive: true });
  const sources = [`debian ${suite}`, `debian-security ${suite}-security`];
  writeFileSync(list, sources.map((at) => `deb [signed-by=${KEYRING}] http://deb.debian.org/${at} main\n`).join(""));
  const options = [
    ...privateAptOptions({ architecture, state: join(dir, "apt") }),
    ...["-o", `Dir::Etc::SourceList=${list}`, "-o", `Dir::Etc::SourceParts=${debs}`],
  ];
  // Without this option, an unreachable source is only a warning, and its security updates would be left out.
  runTool("apt-get", [...options, "--error-on=any", "update"]);
  const plan = runTool("apt-get", [...options, "--simulate", "--no-install-recommends", "install", name]);
  runTool("apt-get", [...options, "download", name, ...(plan.match(LIBRARY_PACKAGES) ?? [])], debs);
  return readdirSync(debs)
    .sort()
    .map((file) => {
      const [own = ""] = file.split("_");
      const [deb, root] = [join(debs, file), join(dir, own)];
      runTool("dpkg-deb", ["-x", deb, root]);
      return { name: own, deb, root };
    });
}
