// What is in a writable layer only because something was mounted there: the empty file or directory, and the directories above it that
// hold nothing else. Blocking: for a Worker.

import { lstatSync, readlinkSync } from "node:fs";
import { holdEntry, namesIn } from "../archive/held-entry.ts";
import { type DirFd, OPAQUE_ATTRIBUTE, xattrsOf } from "../archive/layer-files.ts";
import { lookUp, scaffolding } from "./layer-changes.ts";
import { toBytes } from "./root-paths.ts";

const LINKS_MAX = 40;
const MADE = { mode: 0o40755n, uid: 0n, gid: 0n };

/** With the scaffolding of every container. `layers`: topmost first. */
export function mountStubs(
  upper: DirFd,
  layers: readonly string[],
  mountPoints: readonly string[],
): ReadonlySet<string> {
  const stubs = new Set(scaffolding(upper, layers));
  const roots = layers.map(toBytes);
  const visit = (dir: DirFd, [name, ...rest]: readonly string[], below: readonly string[], prefix: string): void => {
    using held = name === undefined ? undefined : holdEntry(dir, name);
    if (name === undefined || held === undefined) return;
    const [path, lower] = [prefix + name, lookUp(below, name)];
    if (held.stat.isFile() && held.stat.size === 0n && lower === undefined && rest.length === 0) stubs.add(path);
    if (!held.stat.isDirectory()) return;
    visit(held.fd, rest, lower ?? [], `${path}/`);
    const was = lower?.[0] === undefined ? MADE : lstatSync(Buffer.from(lower[0], "latin1"), { bigint: true });
    const isSame = (["mode", "uid", "gid"] as const).every((fact) => held.stat[fact] === was[fact]);
    const hides = lower !== undefined && xattrsOf(dir, name).has(OPAQUE_ATTRIBUTE);
    if (isSame && !hides && namesIn(held.fd, 0).every((child) => stubs.has(`${path}/${child}`))) stubs.add(path);
  };
  for (const point of mountPoints) visit(upper, resolved(roots, toBytes(point)), roots, "");
  return stubs;
}

/** The parts of a path with the image's links followed, as /var/run leads to /run. */
function resolved(roots: readonly string[], path: string): readonly string[] {
  const way: { readonly name: string; readonly folders: readonly string[] }[] = [];
  const ahead = path.split("/");
  for (let links = 0, name = ahead.shift(); name !== undefined; name = ahead.shift()) {
    if (name === "..") way.pop();
    if (["", ".", ".."].includes(name)) continue;
    const folders = way.at(-1)?.folders ?? roots;
    const target = links < LINKS_MAX ? linkIn(folders, name) : undefined;
    if (target === undefined) way.push({ name, folders: lookUp(folders, name) ?? [] });
    else {
      links++;
      if (target.startsWith("/")) way.length = 0;
      ahead.unshift(...target.split("/"));
    }
  }
  return way.map(({ name }) => name);
}

function linkIn(folders: readonly string[], name: string): string | undefined {
  for (const path of folders.map((folder) => Buffer.from(`${folder}/${name}`, "latin1"))) {
    const stat = lstatSync(path, { throwIfNoEntry: false });
    if (stat !== undefined) return stat.isSymbolicLink() ? readlinkSync(path, "latin1") : undefined;
  }
  return undefined;
}
