// Layers that are merged into one tree give the same files as the kernel shows when it stacks them.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { lstatSync, mkdirSync, readFileSync, readdirSync, readlinkSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { after, test } from "node:test";
import { type TarMember, writeTar } from "../../deploy/packaging/demo-image/tar-writer.ts";
import { LayerUnpacker, xattrsAt } from "../../native/index.ts";
import { openTrees } from "../../native/storage/trees.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { isSwarmError } from "../../proto/base/errors.ts";
import { fc } from "../support/fast-check.ts";
import { scratch, signal } from "./support/image-archives.ts";

const unpacker = new LayerUnpacker({ clock: systemClock, idleMs: 60_000 });
const trees = openTrees("vfs", systemClock);
after(() => unpacker.close());

function listing(root: string, above = ""): readonly string[] {
  return readdirSync(root + above)
    .sort()
    .flatMap((name) => {
      const path = `${root}${above}/${name}`;
      // overlayfs lists the whiteouts in a directory that only one layer has.
      const stat = lstatSync(path, { throwIfNoEntry: false });
      if (stat === undefined) return [];
      const content = stat.isFile() ? readFileSync(path, "utf8") : stat.isSymbolicLink() ? readlinkSync(path) : "";
      const time = stat.mtimeMs < 1e9 ? stat.mtimeMs : "now";
      const line = [`${above}/${name}`, stat.mode.toString(8), stat.uid, stat.gid, time, content, ...xattrsAt(path)];
      return [line.join(" "), ...(stat.isDirectory() ? listing(root, `${above}/${name}`) : [])];
    });
}

/** Returns the number of layers that were valid. */
async function compare(layers: readonly (readonly TarMember[])[]): Promise<number> {
  const dir = scratch();
  const stack = [scratch(), scratch()];
  let parent = scratch();
  for (const [index, members] of layers.entries()) {
    const [tar, file, layer, tree] = [writeTar(members), `${dir}/tar`, `${dir}/layer${index}`, `${dir}/tree${index}`];
    const before = listing(parent);
    const isValid = (into: { dir: string; below: readonly string[]; isTree: boolean }): Promise<boolean> =>
      unpacker
        .unpack({ file, offset: 0, length: tar.length, diffId: undefined, plainBytesMax: 1e9, ...into }, signal)
        .then(
          () => true,
          (error: unknown) => {
            if (isSwarmError(error, "InvalidArgument")) return false;
            throw error;
          },
        );
    writeFileSync(file, tar);
    mkdirSync(layer);
    await trees.clone({ from: parent, to: tree, sharesFiles: true }, signal);
    const isStacked = await isValid({ dir: layer, below: stack, isTree: false });
    assert.equal(await isValid({ dir: tree, below: [parent], isTree: true }), isStacked);
    assert.deepEqual(listing(parent), before, "the parent is unchanged");
    if (!isStacked) continue;
    stack.unshift(layer);
    parent = tree;
  }
  const mounted = scratch();
  execFileSync("mount", ["-t", "overlay", "-o", `lowerdir=${stack.join(":")}`, "overlay", mounted]);
  try {
    assert.deepEqual(listing(parent), listing(mounted));
  } finally {
    execFileSync("umount", [mounted]);
  }
  return stack.length - 2;
}

const files = (...paths: string[]): TarMember[] => paths.map((path) => ({ path, data: Buffer.from(path) }));

test("whiteouts and opaque directories hide only lower layers, wherever they are in the tar", async () => {
  const long = "n".repeat(255);
  const lower = files("opaque/old", "opaque/deep/old", "before/old", "after/old", "kept", "stays", "gone/x", long);
  const hiding = files("opaque/deep/new", "opaque/.wh..wh..opq", ".wh.before", "before/new", "after/new", ".wh.after");
  const more = files("kept", ".wh.kept", ".wh.gone", `.wh.${long}`, ".wh..wh..opq", "fresh/.wh.nothing");
  assert.equal(await compare([lower, [...hiding, ...more]]), 2);
});

test("a layer never follows a symlink of its parent, and cannot link to its parent's files", async () => {
  const outside = scratch();
  writeFileSync(`${outside}/file`, "mine");
  const before = listing(outside);
  const links = ["a", "b", "c", "d"].map((path): TarMember => ({ path, type: "2", linkPath: outside }));
  const hardlinks = ["d/file", "own"].map((linkPath): TarMember[] => [{ path: "h", type: "1", linkPath }]);
  assert.equal(
    await compare([[...links, ...files("own")], files("a/file", "b/.wh.file", "c/.wh..wh..opq"), ...hardlinks]),
    2,
  );
  assert.deepEqual(listing(outside), before);
});

function withParents(member: TarMember): TarMember[] {
  const path = dirname(member.path);
  return path === "." ? [member] : [...withParents({ path, type: "5" }), member];
}

test("random layers match overlayfs", async () => {
  const path = fc.array(fc.constantFrom("a", "b", "c"), { minLength: 1, maxLength: 3 }).map((parts) => parts.join("/"));
  const common = { path, uid: fc.nat(2), gid: fc.nat(2), mtimeS: fc.nat(999), mode: fc.constantFrom(0o700, 0o2775) };
  const pax = fc.dictionary(fc.constantFrom("SCHILY.xattr.user.x", "SCHILY.xattr.user.y"), fc.constantFrom("1", "2"));
  const member = fc.oneof(
    fc.record({ ...common, pax, data: fc.nat().map((n) => Buffer.from(String(n))) }),
    { weight: 3, arbitrary: fc.record({ ...common, pax, type: fc.constant("5") }) },
    fc.record({ ...common, type: fc.constantFrom("1", "2"), linkPath: path }),
    path.map((hidden) => ({ path: hidden.replace(/.$/, ".wh.$&") })),
    path.map((opaque) => ({ path: `${opaque}/.wh..wh..opq` })),
  );
  const layers = fc.array(fc.array(member, { minLength: 2, maxLength: 6 }), { minLength: 4, maxLength: 5 });
  // With overlayfs, an unlisted directory inherits even from one that an opaque directory in between has hidden.
  const listed = (members: TarMember[], index: number): TarMember[] =>
    index < 2 ? members : members.flatMap(withParents);
  let valid = 0;
  await fc.assert(
    fc.property(layers, async (each) => void (valid += await compare(each.map(listed)))),
    { numRuns: 25, endOnFailure: true },
  );
  assert.ok(valid > 50, `only ${valid} layers were valid`);
});
