// A bound file follows its seed until a task changes it.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { adoptBoundFile, boundFileState, updateBoundFile } from "../../../../agent/volume/bound-file.ts";
import { MountedImage } from "../../../../proto/gen/specs.ts";

const { signal } = new AbortController();

function volume(t: TestContext) {
  const dir = mkdtempSync(join(tmpdir(), "bound-file-"));
  t.after(() => rmSync(dir, { recursive: true }));
  const [data, layer] = [join(dir, "data"), join(dir, "layer")];
  for (const each of [data, layer]) mkdirSync(each);
  const file = join(data, "files");
  /** Returns what a task with this seed would read. */
  const mount = async (content: string, replacedAtMs?: number): Promise<string> => {
    writeFileSync(join(layer, "files"), content, { mode: 0o640 });
    const seed = MountedImage.create({ files: { content, replacedAtMs } });
    await updateBoundFile(data, { ...seed, layers: [layer], trash: () => Promise.resolve() }, signal);
    return readFileSync(file, "utf8");
  };
  return { data, dir, file, mount, state: () => boundFileState(data, signal) };
}

test("edits and rollbacks apply until a task writes, and then only a newer replacement does, once", async (t) => {
  const { file, mount, state } = volume(t);
  assert.equal(await state(), undefined);
  assert.deepEqual([await mount("one"), await mount(""), await mount("one")], ["one", "", "one"]);
  assert.deepEqual([statSync(file).mode & 0o777, (await state())?.changed], [0o640, false]);
  writeFileSync(file, "ONE");
  assert.deepEqual(await state(), { content: "one", replacedAtMs: 0, changed: true });
  assert.deepEqual([await mount("one"), await mount("two"), await mount("two", 5)], ["ONE", "ONE", "two"]);
  writeFileSync(file, "rows");
  assert.deepEqual([await mount("two", 5), await mount("one", 4), await mount("one")], ["rows", "rows", "rows"]);
});

test("a link in the volume is not followed", async (t) => {
  const { dir, file, mount } = volume(t);
  const outside = join(dir, "outside");
  writeFileSync(outside, "host");
  symlinkSync(outside, join(file, "..", "new"));
  assert.equal(await mount("one"), "one");
  rmSync(file);
  symlinkSync(outside, file);
  await assert.rejects(mount("two", 1), { code: "ELOOP" });
  assert.equal(readFileSync(outside, "utf8"), "host");
});

for (const [where, parent] of [
  ["the same", tmpdir()],
  ["another", "/dev/shm"],
] as const)
  test(`a private copy on ${where} file system becomes the file, and never replaces another task's writes`, async (t) => {
    const { data, file, mount, state } = volume(t);
    const copies = mkdtempSync(join(parent, "private-copy-"));
    t.after(() => rmSync(copies, { recursive: true }));
    const adopt = async (containerId: string, text: string): Promise<string> => {
      const path = join(copies, containerId);
      writeFileSync(path, text, { mode: 0o604 });
      await adoptBoundFile(data, { containerId, content: "seed", path }, signal);
      return readFileSync(file, "utf8");
    };
    await mount("seed");
    assert.deepEqual(
      [await adopt("a", "one"), await adopt("a", "two"), await adopt("b", "rival")],
      ["one", "two", "two"],
    );
    assert.deepEqual(await state(), { content: "seed", replacedAtMs: 0, changed: true });
    assert.deepEqual([await mount("edited"), statSync(file).mode & 0o777], ["two", 0o604]);
  });
