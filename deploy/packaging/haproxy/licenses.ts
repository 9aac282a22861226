// The licenses and source locations of the bundled HAProxy and its libraries.

import { existsSync, lstatSync, readFileSync, readlinkSync } from "node:fs";
import { basename, join } from "node:path";
import { SwarmError } from "../../../proto/base/errors.ts";
import { type LicenseNotice, debianComponents, sourceLocation } from "../demo-image/debian-licenses.ts";
import type { UnpackedPackage } from "./debian-suite.ts";

const COMMON_LICENSES = "/usr/share/common-licenses";
const ABOUT = "The directory haproxy contains unmodified files of this package. HAProxy is a separate program.";

/** `all` includes packages that only hold another one's copyright file. Throws NotFound if a text is missing. */
export function haproxyLicenses(
  used: readonly UnpackedPackage[],
  all: readonly UnpackedPackage[],
): readonly LicenseNotice[] {
  const notices = used.map((from) => ({
    name: `${from.name} (Debian 13)`,
    components: debianComponents({ name: from.name, unpacked: from }, "debian-13"),
    texts: [`${ABOUT}\n${sourceLocation({ name: from.name, unpacked: from })}`, copyrightOf(from, all)],
  }));
  const cited = notices.flatMap(({ texts }) => texts.join("\n").match(/(?<=common-licenses\/)[\w.-]*\w/g) ?? []);
  const common = [...new Set(cited)].sort().map((name) => join(COMMON_LICENSES, name));
  return [...notices, ...common.map((path) => ({ name: path, texts: [read(path)], components: [] }))];
}

function copyrightOf({ name, root }: UnpackedPackage, all: readonly UnpackedPackage[]): string {
  const dir = join(root, "usr/share/doc", name);
  const owner = lstatSync(dir).isSymbolicLink() ? basename(readlinkSync(dir)) : name;
  return read(join(all.find((other) => other.name === owner)?.root ?? root, "usr/share/doc", owner, "copyright"));
}

function read(path: string): string {
  if (!existsSync(path)) throw new SwarmError("NotFound", `license file ${path} is missing and must ship with HAProxy`);
  return readFileSync(path, "utf8").trim();
}
