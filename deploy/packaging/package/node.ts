// Puts the pinned Node into a package, together with libatomic. Node links to that library, which minimal hosts lack, and
// `node add` and `system upgrade` install without a network, so they could not fetch a dependency.

import { cpSync, existsSync } from "node:fs";
import { isAbsolute, join } from "node:path";
import { notFound } from "../../../proto/base/errors.ts";
import { type LicenseNotice, libatomicLicenses } from "../demo-image/debian-licenses.ts";
import type { Target } from "../target.ts";
import { runTool } from "./downloads.ts";
import { readLicense } from "./licenses.ts";

const LIBRARY = "libatomic.so.1";

/** `root` represents the target's "/", and `programs` is the installation directory there. */
export function writeNode(
  target: Target,
  { programs, root }: Readonly<Record<"programs" | "root", string>>,
): readonly LicenseNotice[] {
  const name = `node-linux-${target.cpu}`;
  const dir = join(programs, "node_modules", name);
  const node = join(root, dir, "bin/node");
  cpSync(join(target.modules, name, "bin/node"), node);
  const library = runTool(target.compiler, [`-print-file-name=${LIBRARY}`]).trim();
  if (!isAbsolute(library) || !existsSync(library))
    throw notFound(`${LIBRARY} is missing and must ship with Node: install it for ${target.compiler}`);
  cpSync(library, join(root, dir, "lib", LIBRARY), { dereference: true });
  // The path is in the binary, because a process that the previous release started may run it with its own environment.
  // The first entry serves an unpacked archive. The loader ignores it after an SELinux domain transition.
  runTool("patchelf", ["--set-rpath", `$ORIGIN/../lib:${join(dir, "lib")}`, node]);
  return [readLicense(join(target.modules, name)), ...libatomicLicenses(target.libatomic)];
}
