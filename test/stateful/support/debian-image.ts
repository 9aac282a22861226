// Image contents made of the Debian packages that `node deploy/setup.mjs` unpacks, and of this machine's libraries.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, lstatSync, readFileSync, readdirSync, readlinkSync } from "node:fs";
import { join } from "node:path";
import type { TarMember } from "../../../deploy/packaging/demo-image/tar-writer.ts";
import { cachePath } from "../../support/setup-cache.ts";

const ELF_MAGIC = "\x7fELF";
const PROFILES = {
  postgresql: "stateful",
  etcd: "stateful",
  rabbitmq: "stateful",
  prometheus: "cluster",
  mariadb: "apps",
  wordpress: "apps",
  next: "apps",
} as const;

/** The directory into which setup unpacks one program's packages. */
export function unpackedDir(name: keyof typeof PROFILES): string {
  const dir = cachePath(name);
  assert.ok(existsSync(dir), `${name} is not unpacked: run "node deploy/setup.mjs ${PROFILES[name]}"`);
  return dir;
}

/** The directory of the libraries that were unpacked into `dir`. */
export function libraryPath(dir: string): string {
  return `${dir}/usr/lib/${process.arch === "x64" ? "x86_64" : "aarch64"}-linux-gnu`;
}

/** These paths in `dir`, the libraries that they link, and BusyBox with all its commands. */
export function programFiles(dir: string, paths: readonly string[]): readonly TarMember[] {
  const members = paths.flatMap((path) => membersAt({ dir, path }));
  const binaries = members.filter(({ data }) => Buffer.from(data?.subarray(0, 4) ?? []).toString() === ELF_MAGIC);
  const linked = execFileSync(
    "ldd",
    binaries.map(({ path }) => path),
    { cwd: dir, encoding: "utf8", env: { ...process.env, LD_LIBRARY_PATH: libraryPath(dir) } },
  );
  assert.doesNotMatch(linked, /not found/);
  const libraries = new Set(linked.match(/\/\S+(?= \(0x)/g));
  const commands = execFileSync("/bin/busybox", ["--list"], { encoding: "utf8" }).trim().split("\n");
  return [
    { path: "tmp", type: "5", mode: 0o1777 },
    ...members,
    ...[...libraries, "/bin/busybox"].map((path) => file(path.replace(dir, "").replace(/^\//, ""), readFileSync(path))),
    ...commands
      .filter((name) => name !== "busybox")
      .map((name) => ({ path: `bin/${name}`, type: "2", linkPath: "busybox" })),
  ];
}

/** The account files with root and one more user, whose ID is 999 as in the official images. */
export function accountFiles({ user, home }: { readonly user: string; readonly home: string }): readonly TarMember[] {
  return [
    file("etc/passwd", `root:x:0:0::/:/bin/sh\n${user}:x:999:999::${home}:/bin/sh\n`),
    file("etc/group", `root:x:0:\n${user}:x:999:\n`),
  ];
}

export function file(path: string, content: string | Buffer): TarMember {
  return { path, data: Buffer.from(content), mode: 0o755 };
}

export function membersAt({ dir, path }: { readonly dir: string; readonly path: string }): readonly TarMember[] {
  const source = join(dir, path);
  const stats = lstatSync(source);
  if (stats.isSymbolicLink()) return [{ path, type: "2", linkPath: readlinkSync(source) }];
  if (stats.isFile()) return [file(path, readFileSync(source))];
  return readdirSync(source)
    .filter((name) => name !== "man")
    .flatMap((name) => membersAt({ dir, path: join(path, name) }));
}
