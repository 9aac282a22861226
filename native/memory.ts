// Keeps sensitive data off the disk with an unswappable tmpfs and by disabling core dumps. These calls do not block.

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

/** Mounts a tmpfs that only root can access. `noswap` is unavailable before Linux 6.4 and in user namespaces. */
export function mountPrivateTmpfs(dir: string): void {
  const attempt = (options: string): number => mount("tmpfs", dir, "tmpfs", MS_NOSUID | MS_NODEV, options);
  if (attempt("mode=700,noswap") < 0) check(attempt("mode=700"), `cannot mount a tmpfs on ${dir}`);
}

/** Lazily unmounts `dir` if it is mounted. Its files remain available wherever they are bind-mounted. */
export function detachTmpfs(dir: string): void {
  if (umount2(dir, MNT_DETACH) === 0) return;
  const errno = lastErrno();
  if (errnoName(errno) !== "EINVAL") throw errnoError(errno, `cannot unmount ${dir}`);
}

/** Unlike RLIMIT_CORE, this also applies when core dumps are piped to a program, and children do not inherit it. */
export function disableCoreDumps(): void {
  check(prctl(PR_SET_DUMPABLE, 0), "cannot disable core dumps");
}
