// Locates the external tools for image tests and benchmarks. They are either installed or unpacked by `node
// deploy/setup.mjs images` (`node deploy/setup.mjs bench` for the tools that benchmarks compare against).

import { existsSync, readdirSync } from "node:fs";
import { delimiter, join } from "node:path";
import { cachePath } from "../setup-cache.ts";

const UNPACKED = ["registry-tools", "image-peers", "build-peers"].map(cachePath);

export function toolPath(
  name: "docker-registry" | "skopeo" | "dockerd" | "docker" | "umoci" | "podman" | "buildah" | "conmon" | "runc",
): string {
  const folders = [...programFolders(), ...(process.env["PATH"] ?? "").split(delimiter)];
  const found = folders.map((folder) => join(folder, name)).find((path) => existsSync(path));
  if (found === undefined)
    throw new Error(`no ${name} here: run "node deploy/setup.mjs images", or "bench" for a benchmark`);
  return found;
}

/** Returns an environment in which unpacked tools find their libraries. */
export function toolEnvironment(): NodeJS.ProcessEnv {
  const folders = UNPACKED.map((root) => join(root, "usr/lib"))
    .filter((libraries) => existsSync(libraries))
    .flatMap((libraries) => readdirSync(libraries).map((name) => join(libraries, name)));
  const path = [...programFolders(), process.env["PATH"] ?? ""].join(delimiter);
  return { ...process.env, LD_LIBRARY_PATH: folders.join(":"), PATH: path };
}

function programFolders(): readonly string[] {
  return UNPACKED.flatMap((root) => [join(root, "usr/bin"), join(root, "usr/sbin")]);
}
