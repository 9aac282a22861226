// Builds packages of this version with other revisions and changed files, for upgrades. They are compressed for speed.

import { mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { haproxyBundle } from "../../../deploy/packaging/haproxy/bundle.ts";
import { makeDeb } from "../../../deploy/packaging/package/debian.ts";
import { runTool } from "../../../deploy/packaging/package/downloads.ts";
import { makeRpm } from "../../../deploy/packaging/package/rpm.ts";
import { type SystemPackage, TSSWARM } from "../../../deploy/packaging/package/system-packages.ts";
import { installPaths, readScript, writeFile, writeInstallTree } from "../../../deploy/packaging/package/tree.ts";
import { ROOT, hostTarget } from "../../../deploy/packaging/target.ts";
import { VERSION } from "../../../deploy/version.ts";

export type Format = "deb" | "rpm" | "archive";

export interface Variant {
  readonly format: Format;
  readonly revision: number;
  /** Changes the files in the installation's directory. */
  readonly patch?: ((programs: string) => void) | undefined;
}

export const programsOf = (format: Format): string => `/usr${format === "archive" ? "/local" : ""}/lib/tsswarm`;

/** Writes the file REVISION.FORMAT in `dir`, and returns its path. */
export function buildPackage(dir: string, { format, revision, patch }: Variant): string {
  mkdirSync(dir, { recursive: true });
  const path = join(dir, `${revision}.${format}`);
  const out = mkdtempSync(`${path}-`);
  const target = hostTarget();
  const build = { target, dist: join(ROOT, "dist"), haproxy: haproxyBundle(target.architecture) };
  const options = { out, build, revision: `${revision}` };
  const name = `tsswarm-${VERSION}-linux-${target.cpu}`;
  const root = join(out, name);
  if (format === "archive") {
    writeInstallTree(join(root, "files"), installPaths({ prefix: "/usr/local", zsh: "site-functions" }), options);
    patch?.(join(root, "files", programsOf(format)));
    writeFile(join(root, "install.sh"), readScript("install.sh", options.revision), 0o755);
    runTool("tar", ["--sort=name", "-C", out, "-I", "gzip -1", "-cf", path, name]);
  } else {
    const writeTree: SystemPackage["writeTree"] = (tree) => {
      TSSWARM.writeTree(tree, format, options);
      patch?.(join(tree, programsOf(format)));
    };
    renameSync((format === "deb" ? makeDeb : makeRpm)(root, { ...TSSWARM, writeTree }, options), path);
  }
  rmSync(out, { recursive: true });
  return path;
}
