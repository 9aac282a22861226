// Tests the streams between the CLI and a container: multiplexed output, detach keys and the archives of `cp`.

import assert from "node:assert/strict";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { PassThrough, Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { fc } from "../../../../support/fast-check.ts";
import { pack } from "../../../../../deploy/client/pack.ts";
import { type CopySide, targetOf } from "../../../../../deploy/cli/container/copy/target.ts";
import { unpack } from "../../../../../deploy/cli/container/copy/unpack.ts";
import { showOutput } from "../../../../../deploy/cli/container/output.ts";
import { writeTar } from "../../../../../deploy/packaging/demo-image/tar-writer.ts";
import { DetachKeys } from "../../../../../deploy/docker/json/detach-keys.ts";

test("frames reach their streams however the connection splits them", async () => {
  const frames = fc.array(fc.tuple(fc.constantFrom(1, 2), fc.string()));
  const property = fc.property(frames, fc.integer({ min: 1, max: 30 }), async (all, size) => {
    const bytes = Buffer.from(all.flatMap(([to, data]) => [to, 0, 0, 0, 0, 0, 0, data.length, ...Buffer.from(data)]));
    const pieces = Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
      bytes.subarray(at * size, (at + 1) * size),
    );
    const [stdout, stderr] = [new PassThrough(), new PassThrough()];
    await showOutput({ stdout, stderr }, Readable.from(pieces), { tty: false });
    const wanted = [1, 2].map((stream) => all.map(([to, data]) => (to === stream ? data : "")).join(""));
    assert.deepEqual([await text(stdout.end()), await text(stderr.end())], wanted);
  });
  await fc.assert(property);
});

test("a partial detach sequence is forwarded with the next key", () => {
  const keys = DetachKeys.of("");
  const taken = ["a\x10", "b\x10\x10", "\x11c"].map((typed) => keys.take(Buffer.from(typed)));
  const seen = taken.map(({ isDetached, passed }) => [Buffer.from(passed).toString(), isDetached]);
  assert.deepEqual(seen, [
    ["a", false],
    ["\x10b\x10", false],
    ["", true],
  ]);
});

test("a copy has the same destination as with docker", () => {
  const side = (typed: string, kind: CopySide["kind"]): CopySide => ({
    typed,
    kind,
    path: typed.replace(/\/\.?$/, ""),
  });
  assert.equal(targetOf({ from: side("/a/", "folder"), to: side("/b", "folder") }), "/b/a");
  assert.equal(targetOf({ from: side("/a/.", "folder"), to: side("/b", "folder") }), "/b");
  assert.equal(targetOf({ from: side("/a", "folder"), to: side("/b/", "absent") }), "/b");
  assert.throws(() => targetOf({ from: side("/a", "other"), to: side("/b/", "absent") }), /no such directory/);
  assert.throws(() => targetOf({ from: side("/a", "folder"), to: side("/b", "other") }), /directory to a file/);
});

test("packed files unpack unchanged, and no archive writes outside its destination", async (t) => {
  const dir = fs.mkdtempSync(`${tmpdir()}/tsswarm-cp-`);
  t.after(() => fs.rmSync(dir, { recursive: true }));
  const to = { path: `${dir}/to`, hasTop: true, keepsOwners: false };
  const name = "Grüße".repeat(30);
  fs.mkdirSync(`${dir}/from`);
  fs.writeFileSync(`${dir}/from/${name}`, "kept", { mode: 0o4700 });
  fs.linkSync(`${dir}/from/${name}`, `${dir}/from/twin`);
  fs.symlinkSync("..", `${dir}/from/up`);
  await unpack(pack({ path: `${dir}/from`, name: "top" }), to);
  const { mode, nlink } = fs.statSync(`${to.path}/${name}`);
  assert.deepEqual({ mode, nlink }, { mode: 0o100700, nlink: 2 });
  assert.equal(fs.readlinkSync(`${to.path}/up`), "..");
  const top = { path: "top", type: "5" };
  for (const member of [
    { path: "top/../x" },
    { path: "top/up/x" },
    { path: "top/up", type: "5" },
    { path: "top/x", type: "1", linkPath: "top/up/from/twin" },
  ])
    await assert.rejects(
      unpack(Readable.from([writeTar([top, member])]), to),
      /is outside the copied directory|cannot overwrite/,
    );
  const cutOff = writeTar([top, { path: "top/twin", data: Buffer.alloc(9_000) }]).subarray(0, 2_000);
  await assert.rejects(unpack(Readable.from([cutOff]), to), /invalid tar archive/);
  assert.equal(fs.readFileSync(`${to.path}/twin`, "utf8"), "kept");
  assert.deepEqual(
    [fs.readdirSync(dir), fs.readdirSync(to.path)],
    [
      ["from", "to"],
      [name, "twin", "up"],
    ],
  );
});
