// Tests who may mount project files, what others see of them, and that updates keep them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { neededAmong } from "../../../../../../manager/persistence/store/image-needs.ts";
import { containerSpec } from "../../../../../../manager/control/view/container.ts";
import { Mount_Type } from "../../../../../../proto/gen/specs.ts";
import { specDifferences } from "../../../../../../proto/model/service/spec-diff.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { Bench, type Fields, assertDenied, service } from "../deployer/support/bench.ts";
import { openImages } from "./support.ts";

const digestOf = (letter: string): string => `sha256:${letter.repeat(64)}`;
const files = { path: "./conf", content: "c".repeat(64), stack: "shop", privateCopy: true };

function mounting(changes: Fields = {}): ReturnType<typeof service> {
  const image = { subpath: "files", digest: digestOf("a"), files, ...changes };
  return service({ mounts: [{ type: Mount_Type.IMAGE, source: "./conf", target: "/conf", image }] });
}

test("a deployer needs no grant for the stack's files, and a client that drops the field keeps them", async (t) => {
  const { bench, ci, tag } = await openImages(t);
  tag("web:1", digestOf("0"), ["shop"]);
  await ci().createService({ spec: mounting() }, LOCAL);
  const mounted = () => bench.service("shop_web").spec.task.container.mounts[0]?.image;
  for (const digest of ["", digestOf("a")]) {
    await bench.update(mounting({ digest, files: undefined }), {}, ci());
    assert.partialDeepStrictEqual(mounted(), { digest: digestOf("a"), files });
  }
  await bench.update(mounting({ files: { ...files, privateCopy: false } }), {}, ci());
  assert.equal(mounted()?.files?.privateCopy, false);
});

test("image=* does not cover another stack's files, and viewers see no hash", async () => {
  const bench = await Bench.open();
  await assertDenied(bench.create(mounting({ files: { ...files, stack: "bank" } })), /files of stack bank/);
  const request = { stack: "bank", digest: digestOf("a"), dryRun: true };
  await assertDenied(Array.fromAsync(bench.ci.replicateFiles(request, LOCAL)), /no access to stack bank/);
  await assert.rejects(bench.create(mounting({ digest: "" })), /image\.digest/);
  assert.doesNotMatch(JSON.stringify(containerSpec(mounting().task.container)), /aaaa|cccc/);
});

test("every revision's files are needed, and a difference names their path", async () => {
  const bench = await Bench.open();
  await bench.create(mounting());
  for (const letter of "bcd") await bench.update(mounting({ digest: digestOf(letter) }));
  const held = ["a", "b", "c", "d", "e"].map((id) => ({ id, digests: [digestOf(id)], tags: [] }));
  assert.deepEqual(
    neededAmong(bench.fake.view, held)
      .map(({ id }) => id)
      .sort(),
    ["a", "b", "c", "d"],
  );
  assert.deepEqual(specDifferences(mounting(), mounting({ digest: digestOf("0") })), [
    "- task.container.mounts: type=files,source=./conf,target=/conf,private_copy=true,version=aaaaaaaaaaaa",
    "+ task.container.mounts: type=files,source=./conf,target=/conf,private_copy=true,version=new",
  ]);
});
