// `down -v` deletes only the data that Docker Compose would.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { preconditionError } from "../../../../../proto/base/errors.ts";
import { because } from "../../../../../proto/base/reason.ts";
import { StackVolume } from "../../../../../proto/gen/volumes.ts";
import { BoundProject } from "./support/bound-project.ts";

const DELETED = ["shop_data", "part-12", "shop_anon.db.cache.1"];
const KEPT = ["shop_dir.uploads", "shop_old", "shop_restored", "shop_tools", "shop_anon.dbadmin.x.1", "part-old"];

function open(t: TestContext) {
  const project = new BoundProject(t, {});
  project.edit(
    {
      db: ["data:/data", "part:/part", "/cache", "./uploads:/uploads", "shop_restored:/restored"],
      dbadmin: { profiles: ["tools"], volumes: ["tools:/tools", "/x"] },
    },
    `volumes: {data: , tools: , dir.uploads: , part: {name: "part-{{.Task.Slot}}"}, shop_restored: {external: true}}`,
  );
  const removed: string[] = [];
  project.control = {
    async *listStackVolumes() {
      yield await Promise.resolve({ volumes: [...DELETED, ...KEPT].map((name) => StackVolume.create({ name })) });
    },
    removeStackVolume: ({ name }) => {
      removed.push(name);
      return Promise.resolve({ id: name });
    },
  };
  return { project, removed };
}

test("bound directories, and volumes that are external or that no enabled service uses, stay", async (t) => {
  const { project, removed } = open(t);
  const { code, err } = await project.down("-v");
  assert.equal(code, 0, err);
  assert.deepEqual(removed, DELETED);
  assert.deepEqual(err.match(/\S+(?= stays)/g), KEPT);
});

test("no volume is deleted if the name is empty or the stack's removal fails", async (t) => {
  const { project, removed } = open(t);
  assert.match((await project.down("-v", "-p", "")).err, /name is empty/);
  const removeStack = () => Promise.reject(preconditionError("timed out", because("deployment-failed")));
  project.control = { ...project.control, removeStack };
  const { code, err } = await project.down("-v");
  assert.deepEqual([code, err, removed], [1, "timed out\n", []]);
});
