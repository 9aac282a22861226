// Builds the VM disks: plain Debian systems that are cached between runs, and the current build of this project. Needs no
// mounts or boot loader, and installs nothing on the host.

import { createHash } from "node:crypto";
import { cpSync, existsSync, mkdirSync, readFileSync, readdirSync, realpathSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Ran, runProgram } from "../../cluster/support/program.ts";
import { cachePath } from "../../support/setup-cache.ts";
import { GUEST, RECIPES, type Recipe, type SystemName, mmdebstrapArguments } from "./systems.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
export const PACKAGE: readonly string[] = [process.execPath, join(ROOT, "deploy/packaging/package/main.ts")];
/** Building the system takes a minute on an idle host. */
const BUILD_MS_MAX = 1_200_000;
const LABEL_FILES = ["setfiles", "-F", "-m", "/etc/selinux/default/contexts/files/file_contexts", "/"];

export interface System {
  readonly architecture: Recipe["architecture"];
  readonly hasSelinux: boolean;
  readonly disk: string;
  readonly kernel: string;
  readonly initrd: string;
}

/** Returns a Debian system, building it if needed. Building needs Debian's mirrors. */
export async function systemDisk(name: SystemName = "debian-12"): Promise<System> {
  const recipe: Recipe = RECIPES[name];
  const words = mmdebstrapArguments(recipe);
  // The hash covers the guest files that the recipe uses, but not the directory of the clone.
  const text = words.join("\0");
  const hash = createHash("sha256").update(text.replaceAll(GUEST, ""));
  for (const file of readdirSync(GUEST).sort())
    if (text.includes(join(GUEST, file))) hash.update(readFileSync(join(GUEST, file)));
  const cache = cachePath(`vm/${name}`);
  const made = join(cache, hash.digest("hex").slice(0, 16));
  const system = {
    architecture: recipe.architecture,
    hasSelinux: recipe.hasSelinux === true,
    disk: join(made, "disk"),
    kernel: join(made, "vmlinuz"),
    initrd: join(made, "initrd.img"),
  };
  if (existsSync(made)) return system;
  const half = `${made}.new`;
  rmSync(cache, { recursive: true, force: true });
  mkdirSync(half, { recursive: true });
  const tree = join(half, "tree");
  await must(["mmdebstrap", ...words, tree]);
  if (system.hasSelinux) await must(["unshare", "--mount", "--net", "--pid", "--fork", "chroot", tree, ...LABEL_FILES]);
  await must(["mke2fs", "-q", "-t", "ext4", "-d", tree, join(half, "disk"), "4G"]);
  // Debian's symlinks to the newest kernel.
  for (const file of ["vmlinuz", "initrd.img"]) cpSync(realpathSync(join(tree, file)), join(half, file));
  rmSync(tree, { recursive: true });
  renameSync(half, made);
  return system;
}

/** Fills `dir` with the packages from `npm run package`, or with those in the directory $TSSWARM_VM_PACKAGES. */
export async function writePackages(
  dir: string,
  { architecture, formats = ["archive", "deb"] }: Recipe = RECIPES["debian-12"],
): Promise<void> {
  const given = process.env["TSSWARM_VM_PACKAGES"];
  if (given !== undefined) cpSync(given, dir, { recursive: true });
  else await must([...PACKAGE, "--arch", architecture, "--format", formats.join(), "--out", dir]);
}

/** Creates a disk with the packages in `folder`. */
export async function programDisk(folder: string, recipe: Recipe): Promise<string> {
  const tree = join(folder, "program");
  const disk = join(folder, "program.disk");
  await writePackages(tree, recipe);
  await must(["mke2fs", "-q", "-t", "ext4", "-d", tree, disk, "256M"]);
  rmSync(tree, { recursive: true, force: true });
  return disk;
}

export async function copyDisk({ from, to }: { readonly from: string; readonly to: string }): Promise<void> {
  await must(["cp", "--sparse=always", from, to]);
}

export async function must(words: readonly string[]): Promise<Ran> {
  const ran = await runProgram(words, { timeoutMs: BUILD_MS_MAX });
  if (ran.code !== 0) throw new Error(`${words[0] ?? ""} failed:\n${ran.stdout}${ran.stderr}`);
  return ran;
}
