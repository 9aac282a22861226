// Enters, pins and configures network namespaces. Only the network Worker may use this, because entering a namespace
// moves the whole calling thread.

import { closeSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { check, libc } from "../ffi.ts";
import type { NamespaceAction, NamespaceSelector } from "./network.ts";

const CLONE_NEWNET = 0x40000000;
const MS_BIND = 4096;
const MNT_DETACH = 2;
const NSFS_MAGIC = 0x6e736673;

const setns = libc<(fd: number, kind: number) => number>("int setns(int fd, int kind)");
const unshare = libc<(kind: number) => number>("int unshare(int kind)");
const mount = libc<(from: string, to: string, type: string, flags: number, data: null) => number>(
  "int mount(const char *from, const char *to, const char *type, unsigned long flags, const void *data)",
);
const umount = libc<(path: string, flags: number) => number>("int umount2(const char *path, int flags)");
const statfs = libc<(path: string, into: Buffer) => number>("int statfs(const char *path, void *into)");

const home = openSync("/proc/thread-self/ns/net", "r");

export function inNamespace<T>({ pid, path }: NamespaceSelector, act: () => T): T {
  if (pid === undefined && path === undefined) return act();
  const namespace = openSync(path ?? `/proc/${pid ?? 0}/ns/net`, "r");
  try {
    check(setns(namespace, CLONE_NEWNET), `cannot enter the network namespace of ${path ?? `process ${pid ?? 0}`}`);
    return act();
  } finally {
    goHome();
    closeSync(namespace);
  }
}

/** A thread that cannot return to its namespace must exit. The next request starts a new one. */
function goHome(): void {
  if (setns(home, CLONE_NEWNET) < 0) process.exit(1);
}

export function closeHome(): void {
  closeSync(home);
}

/** Returns the paths or sysctl names that changed. */
export function performAction(act: NamespaceAction): readonly string[] {
  switch (act.kind) {
    case "pin":
      return pin(act.path) ? [act.path] : [];
    case "unpin":
      return unpin(act.path) ? [act.path] : [];
    case "set":
      return inNamespace(act, () => act.settings.filter(([name, value]) => set(name, value)).map(([name]) => name));
  }
}

function isPinned(path: string): boolean {
  const answer = Buffer.alloc(256);
  return statfs(path, answer) === 0 && answer.readUInt32LE(0) === NSFS_MAGIC;
}

function pin(path: string): boolean {
  if (isPinned(path)) return false;
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  writeFileSync(path, "");
  check(unshare(CLONE_NEWNET), "cannot create a network namespace");
  try {
    check(mount("/proc/thread-self/ns/net", path, "none", MS_BIND, null), `cannot pin a network namespace at ${path}`);
  } finally {
    goHome();
  }
  return true;
}

function unpin(path: string): boolean {
  const was = isPinned(path);
  if (was) check(umount(path, MNT_DETACH), `cannot unmount the network namespace at ${path}`);
  rmSync(path, { force: true });
  return was;
}

/** Returns whether the value changed. Sysctls that the kernel lacks are ignored. */
function set(name: string, value: string): boolean {
  const path = `/proc/sys/${name}`;
  try {
    if (readFileSync(path, "utf8").trim() === value) return false;
    writeFileSync(path, value);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    return false;
  }
}
