// Checks that data stored by a later version is rejected with a message and left unchanged.

import assert from "node:assert/strict";
import { mkdir, mkdtemp, readFile, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { ImageIndex } from "../../../agent/image/store/image-index.ts";
import { Journal } from "../../../agent/journal.ts";
import { silentLogger as logger } from "../../../proto/base/log.ts";
import { taskId } from "../../support/fixtures/tasks.ts";

test("a journal and image store of a later version are neither read nor removed", async (t) => {
  const dir = await mkdtemp(join(tmpdir(), "tsswarm-newer-"));
  t.after(() => rm(dir, { recursive: true, force: true }));
  const refused = { code: "FailedPrecondition", message: /was written by a newer version of tsswarm/ };
  const task = `${taskId("t1")}.task`;
  await writeFile(join(dir, task), "TSJ2 and what nobody knows yet");
  await assert.rejects(new Journal({ dir, logger }).load(), refused);
  assert.deepEqual(await readdir(dir), [task]);
  const images = join(dir, "images");
  await mkdir(images);
  const index = `{"version":2,"images":{}}`;
  await writeFile(join(images, "index.json"), index);
  await assert.rejects(
    new ImageIndex({ dir: images, logger }).open(() => Promise.resolve()),
    refused,
  );
  assert.equal(await readFile(join(images, "index.json"), "utf8"), index);
});
