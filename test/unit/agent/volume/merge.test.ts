// What a kept volume holds after its image has changed.

import assert from "node:assert/strict";
import {
  chmodSync,
  closeSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  readdirSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { listFiles } from "../../../../agent/volume/image-files.ts";
import { applyMerge, asRollback, imageVolume, planMerge } from "../../../../agent/volume/merge.ts";
import { setXattr } from "../../../../native/tar/layer-syscalls.ts";

/** A file's text, "/" for an empty directory, or "->" and the target of a symlink. */
type Tree = Readonly<Record<string, string>>;

const { signal } = new AbortController();

function write(root: string, tree: Tree): string {
  mkdirSync(root);
  for (const [name, text] of Object.entries(tree)) {
    const path = join(root, name);
    mkdirSync(text === "/" ? path : dirname(path), { recursive: true });
    if (text.startsWith("->")) symlinkSync(text.slice(2), path);
    else if (text !== "/") writeFileSync(path, text);
  }
  return root;
}

function read(root: string, name = ""): readonly (readonly [string, string])[] {
  const path = join(root, name);
  if (lstatSync(path).isSymbolicLink()) return [[name, `->${readlinkSync(path)}`]];
  if (lstatSync(path).isFile()) return [[name, readFileSync(path, "utf8")]];
  const inner = readdirSync(path).flatMap((each) => read(root, join(name, each)));
  return inner.length === 0 ? [[name, "/"]] : inner;
}

async function merged(
  t: TestContext,
  trees: Readonly<Record<"after" | "before" | "volume", Tree>> & { readonly isRollback?: boolean },
  change?: (dirs: Readonly<Record<"image" | "root", string>>) => void,
) {
  const dir = mkdtempSync(join(tmpdir(), "merge-"));
  t.after(() => rmSync(dir, { recursive: true }));
  const [image, root] = [write(join(dir, "after"), trees.after), write(join(dir, "volume"), trees.volume)];
  change?.({ image, root });
  const [before, after] = [
    await listFiles(write(join(dir, "before"), trees.before), signal),
    await listFiles(image, signal),
  ];
  const planned = await planMerge(
    { before, after, reader: imageVolume(root, signal), mountPoints: ["/mounted"] },
    signal,
  );
  const plan = trees.isRollback === true ? asRollback(planned, after) : planned;
  await applyMerge(plan, { image, root }, signal);
  return { ...plan, root, files: Object.fromEntries(read(root)) };
}

test("what only the image changed is carried over, and what only a task changed stays", async (t) => {
  const same = { seed: "1", deleted: "1" };
  const before = { ...same, "a/code": "1", "gone/code": "1", "used/code": "1", "kind/code": "1", both: "1" };
  const after = { ...same, "a/code": "2", "new/code": "2", kind: "->a", both: "2", mounted: "2" };
  const { deleted: _deleted, ...left } = before;
  const volume = { ...left, seed: "mine", ".cache/x": "mine", "used/upload": "mine", both: "2", mounted: "" };
  const { conflicts, files } = await merged(t, { before, after, volume });
  assert.deepEqual(conflicts, []);
  const { deleted: _still, ...expected } = { ...after, seed: "mine", ".cache/x": "mine", "used/upload": "mine" };
  assert.deepEqual(files, expected);
});

test("an image with an empty directory never touches a database", async (t) => {
  const { conflicts, steps } = await merged(t, { before: {}, after: {}, volume: { "base/1": "rows" } }, ({ image }) =>
    chmodSync(image, 0o1777),
  );
  assert.deepEqual([steps, conflicts], [[], []]);
});

for (const [name, volume, after, conflict] of [
  ["an edit", { "a/f": "mine" }, { "a/f": "2" }, "/a/f"],
  ["an edit of a removed file", { "a/f": "mine" }, { a: "/" }, "/a/f"],
  ["a deletion", { a: "/" }, { "a/f": "2" }, "/a/f"],
  ["a file of the same name", { "a/f": "1", g: "mine" }, { "a/f": "1", g: "2" }, "/g"],
  ["a database's log", { "a/f": "1", "a/f-wal": "rows" }, { "a/f": "2" }, "/a/f"],
  ["a database that gets the image's log", { "a/f": "rows" }, { "a/f": "1", "a/f-wal": "2" }, "/a/f-wal"],
  ["a symlink in place of a directory", { a: "->b", "b/f": "1" }, { "a/f": "1", "a/g": "2" }, "/a/g"],
  ["an addition to a directory that becomes a file", { "a/f": "1", "a/g": "mine" }, { a: "2" }, "/a"],
] as const)
  test(`${name} conflicts, and is left alone`, async (t) => {
    const { conflicts, files } = await merged(t, { before: { "a/f": "1" }, after, volume });
    assert.deepEqual([conflicts, files], [[conflict], volume]);
  });

test("a Redis log never meets another image's snapshot", async (t) => {
  const before = { "a.1.base.rdb": "1", "a.1.incr.aof": "" };
  const [after, volume] = [
    { ...before, "a.1.base.rdb": "2" },
    { ...before, "a.1.incr.aof": "rows" },
  ];
  assert.deepEqual((await merged(t, { before, after, volume })).conflicts, ["/a.1.base.rdb"]);
});

test("a rollback neither mixes two versions of a database nor removes a part of one", async (t) => {
  const used = { before: { control: "2", table: "2" }, volume: { control: "mine", table: "2" }, isRollback: true };
  assert.deepEqual((await merged(t, { ...used, after: { control: "1", table: "1" } })).conflicts, ["/control"]);
  for (const after of [{}, { control: "1" }]) {
    const { conflicts, files } = await merged(t, { ...used, after });
    assert.deepEqual([conflicts, files], [[], used.volume]);
  }
});

test("a rollback restores the code beside a changed file that only the later image has", async (t) => {
  const [before, volume] = [
    { code: "2", cache: "2" },
    { code: "2", cache: "mine" },
  ];
  const { conflicts, files } = await merged(t, { before, after: { code: "1" }, volume, isRollback: true });
  assert.deepEqual([conflicts, files], [[], { code: "1", cache: "mine" }]);
});

test("a new version keeps the mode that a task set, and a new mode reaches an unchanged file", async (t) => {
  const before = { code: "1", script: "1" };
  const { files, root } = await merged(t, { before, after: { ...before, code: "2" }, volume: before }, (dirs) => {
    chmodSync(join(dirs.root, "code"), 0o400);
    chmodSync(join(dirs.image, "script"), 0o700);
  });
  const modes = ["code", "script"].map((name) => lstatSync(join(root, name)).mode & 0o777);
  assert.deepEqual([files, modes], [{ code: "2", script: "1" }, [0o400, 0o700]]);
});

test("extended attributes count as a change, by a task or by the image", async (t) => {
  const mark = (dir: string, name: string): void => {
    const fd = openSync(dir, "r");
    t.after(() => closeSync(fd));
    assert.equal(setXattr(fd, { name, attribute: "user.mark", value: Buffer.from("x") }), "set");
  };
  const before = { a: "1", b: "1" };
  const { conflicts, steps } = await merged(t, { before, after: { a: "2", b: "1" }, volume: before }, (dirs) => {
    mark(dirs.root, "a");
    mark(dirs.image, "b");
  });
  assert.deepEqual([conflicts, steps.map(({ name }) => name)], [["/a"], ["/b"]]);
});
