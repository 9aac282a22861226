// License texts and source locations of the Debian packages in the static binaries and the demo image. They are read on
// the build host, because its packages are the ones included.

import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { SwarmError } from "../../../proto/base/errors.ts";

export interface LicenseNotice {
  readonly name: string;
  readonly texts: readonly string[];
}

/** `licenses` lists the texts that a package's copyright file only refers to. */
const PACKAGES = [
  {
    name: "busybox-static",
    about: "The demo image (tsswarm/demo) contains BusyBox as shipped by Debian.",
    licenses: ["GPL-2"],
  },
  {
    name: "libc6-dev",
    about:
      "The binaries in dist/build, and BusyBox and the HTTP server in the demo image, contain parts of the GNU C Library. tsswarm's binaries can be relinked with another version of it from tsswarm's source code.",
    licenses: ["LGPL-2.1"],
  },
] as const;
const DEBIAN = "/etc/debian_version";

/**
 * Returns nothing on other distributions, whose builds are for local use only. Throws NotFound if a license text is
 * missing.
 */
export function debianLicenses(): readonly LicenseNotice[] {
  return existsSync(DEBIAN) ? PACKAGES.map(licenseOf) : [];
}

function licenseOf({ name, about, licenses }: (typeof PACKAGES)[number]): LicenseNotice {
  const paths = [`/usr/share/doc/${name}/copyright`, ...licenses.map((each) => `/usr/share/common-licenses/${each}`)];
  const missing = paths.find((path) => !existsSync(path));
  if (missing !== undefined)
    throw new SwarmError(
      "NotFound",
      `license file ${missing} is missing and must ship with the binaries: install the Debian package ${name} with its documentation`,
    );
  const format = "${source:Package} ${source:Version}";
  const [source = "", version = ""] = execFileSync("dpkg-query", ["-W", `-f=${format}`, name], {
    encoding: "utf8",
  }).split(" ");
  const where = `The source code is in the Debian source package ${source}, version ${version}: "apt-get source ${source}=${version}", or https://snapshot.debian.org/package/${source}/${version}/`;
  return {
    name: `${name} (Debian)`,
    texts: [`${about}\n${where}`, ...paths.map((path) => readFileSync(path, "utf8").trim())],
  };
}

/** Formats the licenses as one plain-text document. */
export function formatLicenses(all: readonly LicenseNotice[]): string {
  const rule = "=".repeat(80);
  return all.map(({ name, texts }) => `${rule}\n${name}\n${rule}\n\n${texts.join("\n\n")}\n`).join("\n");
}
