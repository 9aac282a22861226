// The files of a build that depend on the CPU architecture, and how they are added to a bundle.

import { cpSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { HOST_ARCHITECTURE } from "../../proto/base/host-architecture.ts";
import { buildDemoImage } from "./demo-image/build.ts";
import { type DebianPackage, type LicenseNotice, debianLicenses } from "./demo-image/debian-licenses.ts";
import { licensesOfBundle, writeNotices } from "./package/licenses.ts";

export const ROOT: string = join(import.meta.dirname, "../..");

export interface Target {
  /** The name that Debian and images use: "amd64" or "arm64". */
  readonly architecture: string;
  /** The name that Node uses: "x64" or "arm64". */
  readonly cpu: string;
  /** A node_modules directory with Node and koffi's library for this architecture. */
  readonly modules: string;
  /** The output directory of native/Makefile. */
  readonly binaries: string;
  /** The C compiler for this architecture, and the Debian package with its libatomic. */
  readonly compiler: string;
  readonly libatomic: DebianPackage;
  readonly busybox: string;
  /** The licenses of BusyBox and of the C library in the binaries. */
  readonly licenses: readonly LicenseNotice[];
}

export function hostTarget(): Target {
  return {
    architecture: HOST_ARCHITECTURE,
    cpu: process.arch,
    modules: join(ROOT, "node_modules"),
    binaries: join(ROOT, "native/build"),
    compiler: "gcc",
    libatomic: { name: "libatomic1" },
    busybox: "/bin/busybox",
    licenses: debianLicenses(),
  };
}

/** Writes koffi, the native binaries, the demo image and the notices to `dist`, replacing those of another target. */
export async function addTargetFiles(dist: string, target: Target): Promise<void> {
  const { architecture, binaries, busybox, cpu, licenses, modules } = target;
  const library = `@koromix/koffi-linux-${cpu}`;
  const options = { recursive: true, filter: isRuntimeFile };
  rmSync(join(dist, "node_modules"), { recursive: true, force: true });
  cpSync(join(ROOT, "node_modules/koffi"), join(dist, "node_modules/koffi"), options);
  cpSync(join(modules, library), join(dist, "node_modules", library), options);
  for (const name of ["tsswarm-shim", "tsswarm-init", "tsswarm-volume", "tsswarm-supervisor", "tsswarm-network.so"])
    cpSync(join(binaries, name), join(dist, "build", name));
  const httpdPath = join(binaries, "httpd");
  await buildDemoImage({ outDir: dist, busyboxPath: busybox, httpdPath, architecture, licenses });
  writeNotices(dist, [...licensesOfBundle(dist), ...licenses], "tsswarm");
}

/** koffi's sources are left out, and so is its musl build, because the pinned Node uses glibc. */
function isRuntimeFile(path: string): boolean {
  return statSync(path).isDirectory()
    ? !/\/koffi\/(doc|lib|vendor|src\/koffi\/src\/abi)$|\/musl_/.test(path)
    : /\.(node|js|cjs)$|package\.json$|LICENSE/.test(path) && !path.endsWith("cnoke.cjs");
}
