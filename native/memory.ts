// What keeps bytes in memory and off the disks: a tmpfs that is not swapped, and a process that leaves no core file. None of these
// calls waits for a device.

import { check, errnoError, errnoName, lastErrno, libc } from "./ffi.ts";

const MS_NOSUID = 2;
const MS_NODEV = 4;
const MNT_DETACH = 2;
const PR_SET_DUMPABLE = 4;

const mount = libc<(source: string, target: string, type: string, flags: number, data: string) => number>(
  "int mount(const char *source, const char *target, const char *type, unsigned long flags, const char *data)",
);
const umount2 = libc<(target: string, flags: number) => number>("int umount2(const char *target, int flags)");
const prctl = libc<(option: number, value: number) => number>("int prctl(int option, unsigned long value)");

/** A new tmpfs that only root can enter. Kernels before 6.4, and user namespaces, have no `noswap`. */
export function mountMemory(dir: string): void {
  const attempt = (options: string): number => mount("tmpfs", dir, "tmpfs", MS_NOSUID | MS_NODEV, options);
  if (attempt("mode=700,noswap") < 0) check(attempt("mode=700"), `cannot mount a tmpfs on ${dir}`);
}

/** Its files live on for as long as they are mounted elsewhere. Nothing needs to be mounted there. */
export function detachMemory(dir: string): void {
  if (umount2(dir, MNT_DETACH) === 0) return;
  const errno = lastErrno();
  if (errnoName(errno) !== "EINVAL") throw errnoError(errno, `cannot unmount ${dir}`);
}

/** Unlike a limit on their size, it holds where core files go to a program, and what this process starts does not inherit it. */
export function forbidCoreFiles(): void {
  check(prctl(PR_SET_DUMPABLE, 0), "cannot switch core files off");
}
