// Nodes' volumes in temporary directories, and the means to fill and compare them.

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  closeSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  readdirSync,
  readlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout } from "node:timers/promises";
import { LocalVolumes } from "../../../agent/volume/local.ts";
import { check, libc } from "../../../native/ffi.ts";
import { xattrsAt } from "../../../native/tar/layer-syscalls.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { systemRandom } from "../../../proto/base/random.ts";

const lsetxattr = libc<(...args: [string, string, Buffer, number, number]) => number>(
  "int lsetxattr(const char *path, const char *name, const void *value, size_t size, int flags)",
);
const mmap = libc<(...args: number[]) => number>(
  "intptr_t mmap(intptr_t at, size_t length, int protection, int flags, int fd, long offset)",
);
const munmap = libc<(...args: number[]) => number>("int munmap(intptr_t at, size_t length)");
const memset = libc<(...args: number[]) => number>("intptr_t memset(intptr_t at, int value, size_t length)");

export function shell(script: string, cwd: string): void {
  execFileSync("sh", ["-ec", script], { cwd });
}

/** `disk` makes it a file system of its own: "tmpfs", "btrfs" of 256 MiB, or the options of mkfs.ext4 for 64 MiB. */
export function temporaryDir(t: TestContext, disk?: string): string {
  const root = mkdtempSync(join(tmpdir(), "tsswarm-plain-"));
  t.after(() => shell(`grep -o '${root}/[^ ]*' /proc/mounts | sort -r | xargs -r umount -l; rm -rf ${root}`, "/"));
  mkdirSync(join(root, "dir"));
  if (disk === "tmpfs") shell("mount -t tmpfs -o size=64m tmpfs dir", root);
  else if (disk === "btrfs") shell("truncate -s 256M disk; mkfs.btrfs -qM disk; mount -o loop disk dir", root);
  else if (disk !== undefined) shell(`truncate -s 64M disk; mkfs.ext4 -q ${disk} disk; mount -o loop disk dir`, root);
  return join(root, "dir");
}

/** Opening a directory again is like restarting the daemon. */
export async function openVolumes(dir: string): Promise<LocalVolumes> {
  const volumes = new LocalVolumes({ dir, clock: systemClock, random: systemRandom, logger: silentLogger });
  await volumes.open();
  return volumes;
}

/** Returns the directory that containers would mount. */
export async function createVolume(volumes: LocalVolumes, name = "data"): Promise<string> {
  const request = { name, driver: "", labels: { team: "shop" }, options: {} };
  return (await volumes.create(request, new AbortController().signal)).mountpoint;
}

/** A file that changed within the last two seconds is copied again in any case, which would hide a missed change. */
export function letFilesAge(): Promise<void> {
  return setTimeout(2_100);
}

export function setXattr(path: string, [name, value]: readonly [string, Buffer]): void {
  check(lsetxattr(path, name, value, value.length, 0), `setting ${name}`);
}

/** Maps the first page of a file, and returns a function that fills it. */
export function mapFile(t: TestContext, path: string): (byte: number) => void {
  const [length, readWrite, shared] = [4096, 3, 1];
  const fd = openSync(path, "r+");
  const at = mmap(0, length, readWrite, shared, fd, 0);
  closeSync(fd);
  t.after(() => void munmap(at, length));
  return (byte) => void memset(at, byte, length);
}

/** Everything that a copy must preserve, by path. */
export function describeTree(root: string): Record<string, string> {
  const entries: Record<string, string> = {};
  const firstNames = new Map<bigint, string>();
  const visit = (name: string): void => {
    const path = Buffer.from(`${root}/${name}`, "latin1");
    const stat = lstatSync(path, { bigint: true });
    if (!firstNames.has(stat.ino)) firstNames.set(stat.ino, name);
    entries[name] = JSON.stringify({
      stat: [stat.mode.toString(8), stat.uid, stat.gid, stat.rdev, stat.mtimeNs].join(" "),
      sameAs: firstNames.get(stat.ino),
      xattrs: [...xattrsAt(`${root}/${name}`)].map(([key, value]) => `${key}=${value.toString("hex")}`).sort(),
      content: stat.isFile() ? createHash("sha1").update(readFileSync(path)).digest("hex") : undefined,
      target: stat.isSymbolicLink() ? readlinkSync(path, "latin1") : undefined,
    });
    if (stat.isDirectory()) for (const inner of readdirSync(path, "latin1").sort()) visit(`${name}/${inner}`);
  };
  visit(".");
  return entries;
}

/** Creates one of everything that is easy to lose. */
export function fillWithOddities(dir: string): void {
  shell(
    `mkdir -p sub/empty acl; echo one > sub/file; ln sub/file link; chown 1234:5678 sub/file; chmod 4751 sub/file
     ln -s /etc/hostname absolute; ln -s ../../nowhere sub/dangling; chown -h 7:8 absolute
     mkfifo fifo; mknod null c 1 3; echo secret > closed; chmod 0 closed; echo plain > acl/plain
     truncate -s 32M sparse; echo end >> sparse; echo x > ping; chown 5:5 ping
     for name in 'new\\nline' 'bad\\377\\376' ' space ' '\\055-delete' '*' '.rsync-filter' '#x'; do
       echo '- *' > "./$(printf "$name")"
     done
     echo long > ${"n".repeat(255)}; chown 999:998 .; chmod 2710 .`,
    dir,
  );
  const acl = Buffer.from(
    "0200000001000700ffffffff020005002a00000004000500ffffffff10000500ffffffff20000000ffffffff",
    "hex",
  );
  setXattr(join(dir, "acl"), ["system.posix_acl_access", acl]);
  setXattr(join(dir, "acl"), ["system.posix_acl_default", acl]);
  setXattr(join(dir, "ping"), ["security.capability", Buffer.from("0100000200200000".padEnd(40, "0"), "hex")]);
  for (const name of ["user.note", "trusted.note", "user.rsync.%stat"])
    for (const path of [dir, join(dir, "closed")]) setXattr(path, [name, Buffer.from("100644 0,0 1:1")]);
  setXattr(join(dir, "absolute"), ["trusted.note", Buffer.from([0, 255])]);
}
