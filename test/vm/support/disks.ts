// Builds the VM disks: a plain Debian 12 that is cached between runs, and the current build of this project. Needs no
// mounts or boot loader, and installs nothing on the host.

import { createHash } from "node:crypto";
import { cpSync, existsSync, mkdirSync, readFileSync, readdirSync, realpathSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Ran, runProgram } from "../../cluster/support/program.ts";
import { cachePath } from "../../support/setup-cache.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const GUEST = fileURLToPath(new URL("../guest", import.meta.url));
/** Building the system takes a minute on an idle host. */
const BUILD_MS_MAX = 1_200_000;
const PACKAGES = ["systemd-sysv", "udev", "kmod", "iproute2", "nftables", "procps", "linux-image-cloud-amd64"];
const UNITS = ["shell.socket", "daemon.socket", "systemd-networkd", "systemd-network-generator"];
/** Left out because they only slow the VM down. */
const UNWANTED = [
  "apt-daily.timer",
  "apt-daily-upgrade.timer",
  "e2scrub_all.timer",
  "dpkg-db-backup.timer",
  "getty.target",
];
const RECIPE: readonly string[] = [
  "--variant=minbase",
  `--include=${PACKAGES.join(",")}`,
  ...["doc", "man", "locale"].map((name) => `--dpkgopt=path-exclude=/usr/share/${name}/*`),
  `--customize-hook=copy-in ${["shell.socket", "shell@.service", "daemon.socket", "daemon.service"].map((name) => join(GUEST, name)).join(" ")} /etc/systemd/system`,
  `--customize-hook=copy-in ${join(GUEST, "run-line")} /usr/local/sbin`,
  `--customize-hook=chroot "$1" systemctl enable ${UNITS.join(" ")}`,
  `--customize-hook=chroot "$1" systemctl mask ${UNWANTED.join(" ")}`,
  // No fstab: on a slow VM, systemd gives up on a listed disk before the kernel has found it.
  `--customize-hook=: > "$1/etc/fstab"; : > "$1/etc/hostname"; : > "$1/etc/resolv.conf"`,
  "bookworm",
];

export interface System {
  readonly disk: string;
  readonly kernel: string;
  readonly initrd: string;
}

/** Returns the Debian system, building it if needed. Building needs Debian's mirrors. */
export async function systemDisk(): Promise<System> {
  const hash = createHash("sha256").update(RECIPE.join("\0"));
  for (const name of readdirSync(GUEST).sort()) hash.update(readFileSync(join(GUEST, name)));
  const cache = cachePath("vm");
  const made = join(cache, hash.digest("hex").slice(0, 16));
  const system = { disk: join(made, "disk"), kernel: join(made, "vmlinuz"), initrd: join(made, "initrd.img") };
  if (existsSync(made)) return system;
  const half = `${made}.new`;
  rmSync(cache, { recursive: true, force: true });
  mkdirSync(half, { recursive: true });
  const tree = join(half, "tree");
  await must(["mmdebstrap", ...RECIPE, tree]);
  await must(["mke2fs", "-q", "-t", "ext4", "-d", tree, join(half, "disk"), "4G"]);
  // Debian's symlinks to the newest kernel.
  for (const name of ["vmlinuz", "initrd.img"]) cpSync(realpathSync(join(tree, name)), join(half, name));
  rmSync(tree, { recursive: true });
  renameSync(half, made);
  return system;
}

/** Creates a disk in `folder` with the packages from `npm run package`. */
export async function programDisk(folder: string): Promise<string> {
  const tree = join(folder, "program");
  const disk = join(folder, "program.disk");
  await must([process.execPath, join(ROOT, "deploy/packaging/package/main.ts"), "--out", tree]);
  await must(["mke2fs", "-q", "-t", "ext4", "-d", tree, disk, "256M"]);
  rmSync(tree, { recursive: true });
  return disk;
}

export async function copyDisk({ from, to }: { readonly from: string; readonly to: string }): Promise<void> {
  await must(["cp", "--sparse=always", from, to]);
}

async function must(words: readonly string[]): Promise<Ran> {
  const ran = await runProgram(words, { timeoutMs: BUILD_MS_MAX });
  if (ran.code !== 0) throw new Error(`${words[0] ?? ""} failed:\n${ran.stdout}${ran.stderr}`);
  return ran;
}
