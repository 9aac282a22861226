// License texts and source locations of the Debian packages in the static binaries, in the demo image and beside Node.
// They are read from the packages that the build used.

import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { parseEnv } from "node:util";
import { notFound } from "../../../proto/base/errors.ts";
import { type Component, debianComponent } from "../sbom.ts";

export interface LicenseNotice {
  readonly name: string;
  readonly texts: readonly string[];
  /** The entries in the bill of materials for the software that the notice covers. */
  readonly components: readonly Component[];
}

export interface DebianPackage {
  readonly name: string;
  /** Set if the package is not installed: its file, and the directory that it was unpacked to. */
  readonly unpacked?: { readonly deb: string; readonly root: string };
  /** Set if the package repackages another source package, which its Built-Using field names. */
  readonly builtFrom?: string;
}

/** `license` names the text that a package's copyright file only refers to. */
const CONTENTS = {
  busybox: { about: "The demo image (tsswarm/demo) contains BusyBox as shipped by Debian.", license: "GPL-2" },
  libc: {
    about:
      "The binaries in dist/build, and BusyBox and the HTTP server in the demo image, contain parts of the GNU C Library. tsswarm's binaries can be relinked with another version of it from tsswarm's source code.",
    license: "LGPL-2.1",
  },
  libatomic: { about: "Node.js uses GCC's libatomic, which is included as shipped by Debian.", license: "GPL-3" },
} as const;
type Content = keyof typeof CONTENTS;

const INSTALLED = { busybox: { name: "busybox-static" }, libc: { name: "libc6-dev" } };
export const DEBIAN_VERSION_FILE = "/etc/debian_version";

/**
 * Returns nothing on other distributions, whose builds are for local use only. Throws NotFound if a license text is
 * missing.
 */
export function debianLicenses(
  packages: Readonly<Record<"busybox" | "libc", DebianPackage>> = INSTALLED,
): readonly LicenseNotice[] {
  if (!existsSync(DEBIAN_VERSION_FILE)) return [];
  return [licenseOf(packages.busybox, "busybox"), licenseOf(packages.libc, "libc")];
}

/** The same for the library that only packages contain. */
export function libatomicLicenses(from: DebianPackage): readonly LicenseNotice[] {
  return existsSync(DEBIAN_VERSION_FILE) ? [licenseOf(from, "libatomic")] : [];
}

function licenseOf(from: DebianPackage, content: Content): LicenseNotice {
  const { name, unpacked } = from;
  const { about, license } = CONTENTS[content];
  const paths = [`${unpacked?.root ?? ""}/usr/share/doc/${name}/copyright`, `/usr/share/common-licenses/${license}`];
  const missing = paths.find((path) => !existsSync(path));
  if (missing !== undefined)
    throw notFound(
      `license file ${missing} is missing and must ship with the binaries: install the Debian package ${name} with its documentation`,
    );
  const { ID = "debian", VERSION_ID = "unstable" } = parseEnv(readFileSync("/etc/os-release", "utf8"));
  return {
    name: `${name} (Debian)`,
    components: debianComponents(from, `${ID}-${VERSION_ID}`),
    texts: [`${about}\n${sourceLocation(from)}`, ...paths.map((path) => readFileSync(path, "utf8").trim())],
  };
}

export function sourceLocation(from: DebianPackage): string {
  const [[source = "", version = ""] = []] = sourcesOf(from);
  return `The source code is in the Debian source package ${source}, version ${version}: "apt-get source ${source}=${version}", or https://snapshot.debian.org/package/${source}/${version}/`;
}

export function debianComponents(from: DebianPackage, distro: string): readonly Component[] {
  return sourcesOf(from).map(([name = "", version = ""]) => debianComponent({ name, version, distro }));
}

/** Returns the name and version of the source package, and then of those that are statically linked into it. */
function sourcesOf({ name, unpacked, builtFrom }: DebianPackage): readonly (readonly string[])[] {
  const format = "--showformat=${source:Package} ${source:Version}\n${Built-Using}";
  const [program, subject] = unpacked === undefined ? ["dpkg-query", name] : ["dpkg-deb", unpacked.deb];
  const [own = "", used = ""] = execFileSync(program, [format, "-W", subject], { encoding: "utf8" }).split("\n");
  const linked = [...used.matchAll(/(\S+) \(= (\S+)\)/g)].map((match) => match.slice(1));
  const original = linked.find(([source]) => source === builtFrom);
  return original === undefined ? [own.split(" "), ...linked] : [original];
}

/** Formats the licenses as one plain-text document. */
export function formatLicenses(all: readonly LicenseNotice[]): string {
  const rule = "=".repeat(80);
  return all.map(({ name, texts }) => `${rule}\n${name}\n${rule}\n\n${texts.join("\n\n")}\n`).join("\n");
}
