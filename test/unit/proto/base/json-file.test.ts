// Tests both JSON file readers on real files.

import assert from "node:assert/strict";
import { test } from "node:test";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readJsonFile, readJsonFileBlocking } from "../../../../proto/base/json-file.ts";

for (const reader of [readJsonFile, readJsonFileBlocking])
  test(`${reader.name} tells missing, damaged, newer and unreadable files apart`, async (t) => {
    const dir = await mkdtemp(join(tmpdir(), "json-file-"));
    t.after(() => rm(dir, { recursive: true }));
    const path = join(dir, "state.json");
    const onDamaged = t.mock.fn();
    const format = {
      decode: ({ name }: { name: string }) => name.trim(),
      onDamaged,
      ifDamaged: "damaged",
      versionMax: 1,
    };
    const read = async (text: string): Promise<unknown> => {
      await writeFile(path, text);
      return reader(path, format);
    };
    assert.equal(await reader(path, format), undefined);
    assert.equal(await read('{"version":1,"name":" web "}'), "web");
    await assert.rejects(read('{"version":2}'), { code: "FailedPrecondition" });
    await assert.rejects(async () => reader(dir, format), { code: "EISDIR" });
    assert.equal(onDamaged.mock.callCount(), 0);
    for (const text of ["", '{"name":', "{}", "null", "7"]) assert.equal(await read(text), "damaged");
    assert.equal(await reader(path), undefined);
    assert.equal(await reader(dir, { ...format, bestEffort: true }), "damaged");
    assert.equal(onDamaged.mock.callCount(), 6);
  });
