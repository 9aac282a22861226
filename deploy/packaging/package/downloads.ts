// Downloads the packages of another architecture through npm and apt, without installing them on this host.

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, renameSync, rmSync } from "node:fs";
import { userInfo } from "node:os";
import { dirname, join } from "node:path";
import { notFound, preconditionError } from "../../../proto/base/errors.ts";

const RUN_MS_MAX = 900_000;

/** Runs a build tool and returns its output. Its errors go to the terminal. */
export function runTool(program: string, args: readonly string[], cwd?: string): string {
  return execFileSync(program, args, {
    cwd,
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
    timeout: RUN_MS_MAX,
  });
}

interface LockFile {
  readonly packages: Readonly<Record<string, { readonly version: string; readonly integrity: string } | undefined>>;
}

export interface NpmDownload {
  readonly name: string;
  /** The path of package-lock.json. */
  readonly lockFile: string;
  /** Holds the archives between builds. */
  readonly cache: string;
  /** The node_modules directory to unpack into. */
  readonly modules: string;
}

/** Unpacks the locked version of a package. Throws if its archive does not have the locked checksum. */
export function unpackNpmPackage({ name, lockFile, cache, modules }: NpmDownload): void {
  const locked = (JSON.parse(readFileSync(lockFile, "utf8")) as LockFile).packages[`node_modules/${name}`];
  if (locked === undefined) throw notFound(`package ${name} is not in ${lockFile}`);
  const release = `${name}@${locked.version}`;
  const archive = join(cache, `${release.replace("/", "-")}.tgz`);
  download(archive, (dir) => runTool("npm", ["pack", "--ignore-scripts", "--loglevel=error", release], dir));
  const found = `sha512-${createHash("sha512").update(readFileSync(archive)).digest("base64")}`;
  if (found !== locked.integrity) {
    rmSync(archive);
    throw preconditionError(
      `the download of ${release} does not match the checksum in ${lockFile} and was deleted; check npm's registry setting and try again`,
    );
  }
  mkdirSync(join(modules, name), { recursive: true });
  runTool("tar", ["-xzf", archive, "-C", join(modules, name), "--strip-components=1", "--no-same-owner"]);
}

export interface DebianDownload {
  readonly name: string;
  readonly architecture: string;
  /** Where the package is stored between builds. */
  readonly path: string;
}

/** Uses the host's sources with private package lists. apt verifies the package against their signatures. */
export function downloadDebianPackage({ name, architecture, path }: DebianDownload): void {
  download(path, (dir) => {
    const state = join(dir, "apt");
    const options = privateAptOptions({ architecture, state });
    runTool("apt-get", [...options, "update"]);
    runTool("apt-get", [...options, "download", name], dir);
    rmSync(state, { recursive: true });
  });
}

/** Creates the directory `state`, and returns options that make apt keep its lists there and see nothing as installed. */
export function privateAptOptions({
  architecture,
  state,
}: Readonly<Record<"architecture" | "state", string>>): readonly string[] {
  mkdirSync(join(state, "partial"), { recursive: true });
  const settings = [
    `APT::Architecture=${architecture}`,
    `APT::Architectures=${architecture}`,
    "Acquire::Languages=none",
    `Dir::State::Lists=${state}`,
    "Dir::State::status=/dev/null",
    `Dir::Cache=${state}`,
    // apt's own user cannot enter the directory.
    `APT::Sandbox::User=${userInfo().username}`,
  ];
  return ["-q", ...settings.flatMap((setting) => ["-o", setting])];
}

/** Unless `path` exists, has `fetch` write one file to an empty directory, and moves that file to `path`. */
function download(path: string, fetch: (dir: string) => unknown): void {
  if (existsSync(path)) return;
  mkdirSync(dirname(path), { recursive: true });
  const dir = mkdtempSync(`${path}.`);
  try {
    fetch(dir);
    const [name] = readdirSync(dir);
    if (name === undefined) throw notFound(`nothing was downloaded for ${path}`);
    renameSync(join(dir, name), path);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}
