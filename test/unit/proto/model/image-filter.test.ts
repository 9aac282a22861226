// Tests Docker's filters for image lists.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Image } from "../../../../proto/gen/local.ts";
import { selectImages } from "../../../../proto/model/image/filter.ts";

const HOUR = 3_600_000;
const DIGEST = `sha256:${"1".repeat(64)}`;
const images = [
  { id: "sha256:aa", tags: ["web:1", "team/web:1"], createdAtMs: 5 * HOUR, labels: { a: "1", b: "" } },
  { id: "sha256:bb", tags: ["reg.example:5000/db:2"], createdAtMs: 3 * HOUR, labels: { a: "2" } },
  { id: "sha256:cc", repoDigests: [`web@${DIGEST}`], createdAtMs: 2 * HOUR },
  { id: "sha256:dd", createdAtMs: HOUR },
].map((image) => Image.create(image));

function names(...filters: readonly (readonly [key: string, ...values: string[]])[]): readonly string[] {
  const given = filters.map(([key, ...values]) => ({ key, values }));
  return selectImages(images, { filters: given, nowMs: 6 * HOUR }).flatMap(({ id, repoDigests, tags }) =>
    tags.length + repoDigests.length === 0 ? [id.slice(7)] : [...tags, ...repoDigests.map((name) => name.slice(0, 6))],
  );
}

test("selects images by name, label and time", () => {
  assert.deepEqual(names(["reference", "web"]), ["web:1", "web@sh"]);
  assert.deepEqual(names(["reference", "*/web"]), ["team/web:1"]);
  assert.deepEqual(names(["reference", "*:[12]", "*/*/*"]), ["web:1"]);
  assert.deepEqual(names(["reference", "*/d?:2"]), ["reg.example:5000/db:2"]);
  assert.deepEqual(names(["label", "a"]), ["web:1", "team/web:1", "reg.example:5000/db:2"]);
  assert.deepEqual(names(["label", "a", "b"]), ["web:1", "team/web:1"]);
  assert.deepEqual(names(["label", "a=2"]), ["reg.example:5000/db:2"]);
  assert.deepEqual(names(["dangling", "true"]), ["web@sh", "dd"]);
  assert.deepEqual(names(["before", "bb"]), ["web@sh", "dd"]);
  assert.deepEqual(names(["since", "reg.example:5000/db:2"]), ["web:1", "team/web:1"]);
  assert.deepEqual(names(["until", "4h"], ["dangling", "true"]), ["dd"]);
});

test("rejects an invalid filter, or one that refers to a missing image", () => {
  assert.throws(() => names(["size", "1"]), /valid filters are before, dangling, label, reference, since, until/);
  assert.throws(() => names(["before", "other"]), /No such image: other/);
  assert.throws(() => names(["reference", "[b-a]"]), /bad pattern syntax/);
});
