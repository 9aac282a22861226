// The rules of COPY and ADD, including malicious contexts. Layers with owners and whiteouts need root.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { test } from "node:test";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { readChmod } from "../../agent/builder/copy/permissions.ts";
import { Draft } from "../../agent/builder/tree/draft.ts";
import { requireFreeSpace } from "../../agent/builder/tree/spool.ts";
import type { ContextSource } from "../../agent/builder/types.ts";
import { TarReader, blocking } from "../../native/index.ts";
import { type Files, access, copied, copy, scratch, tarContext, tarOf } from "../build/support/copying.ts";

const link = (linkPath: string): Files[string] => ({ type: "2", linkPath });

function layer(files: Files): string {
  const dir = mkdtempSync(join(scratch, "layer-"));
  const applier = blocking.LayerApplier.into(dir, []);
  new TarReader(applier).push(tarOf(files));
  applier.close();
  return dir;
}

test("a cache key covers names, contents, modes, links and attributes, but not times or other files", async () => {
  const key = async (files: Files): Promise<string> => (await copy("COPY d /", { files })).key;
  assert.equal(await key({ "d/a": "", "d/b": "" }), await key({ "d/b": { mtimeS: 5, uid: 7 }, "d/a": "", other: "" }));
  const variants = [
    "",
    "x",
    { mode: 0o755 },
    { type: "5" },
    link("a"),
    link("c"),
    { type: "1", linkPath: "d/a" },
    { pax: { "SCHILY.xattr.user.a": "1" } },
  ];
  const keys = new Set([await key({ "d/a": "", "d/c": "" })]);
  for (const variant of variants) keys.add(await key({ "d/a": "", "d/b": variant }));
  assert.equal(keys.size, variants.length + 1);
});

test("follows symlinks only within their tree", async () => {
  writeFileSync(join(scratch, "outside"), "secret");
  const files = { "d/a": "1", "d/up": link("../../../d/a"), abs: link("/d"), out: link(scratch), loop: link("loop") };
  for (const asked of [{ files }, { from: { kind: "layers", layers: [layer(files)] } } as const]) {
    assert.equal(await copied("COPY abs/up ../d/a /", asked), "a=1 up=1");
    assert.equal(await copied("COPY abs /", asked), "a=1 up->../../../d/a");
    assert.equal(await copied("COPY out/* */outside /", asked), "");
    await assert.rejects(copy("COPY out/outside /", asked), /"\/out\/outside": not found/);
    await assert.rejects(copy("COPY loop /", asked), /too many links/);
  }
});

test("a stage is read as overlayfs shows it", async () => {
  const lower = layer({ gone: "", "both/a": "1", "opaque/old": "", "was/folder": "" });
  const upper = layer({
    ".wh.gone": "",
    "both/b": "2",
    "both/c": { type: "1", linkPath: "both/b" },
    "opaque/.wh..wh..opq": "",
    was: "3",
  });
  const from = { kind: "layers", layers: [upper, lower] } as const;
  assert.equal(await copied("COPY / /", { from }), "both/ both/a=1 both/b=2 both/c=>both/b opaque/ was=3");
  truncateSync(join(upper, "was"), 2 ** 36);
  assert.partialDeepStrictEqual((await copy("COPY was /", { from })).entries, [{ sparse: true, sizeBytes: 2 ** 36 }]);
});

test("the destination follows the image's symlinks, and existing directories are unchanged", async () => {
  const layers = [layer({ tmp: { type: "5", mode: 0o1777, uid: 3 }, ln: link("../tmp"), file: "" })];
  const asked = { layers, files: { a: "", "d/file/x": "", "e/tmp": "" }, chown: "5", chmod: "600" };
  assert.equal(await copied("COPY a /ln/new/", asked, access), "tmp/(1777 3:0) tmp/new/(755 5:5) tmp/new/a(600 5:5)");
  await assert.rejects(copy("COPY d /", asked), /cannot copy to non-directory: "\/file"/);
  await assert.rejects(copy("COPY e /", asked), /cannot replace directory "\/tmp"/);
});

test("--chown resolves names in the image", async () => {
  const layers = [layer({ "etc/passwd": link("/users"), users: "web:x:33:44::/:\n", "etc/group": "ops:x:9:\n" })];
  const owner = (chown: string): Promise<string> => copied("COPY a /", { layers, chown, files: { a: "" } }, access);
  for (const [chown, ids] of Object.entries({ web: "33:44", "web:ops": "33:9", "33": "33:33", "root:7": "0:7" }))
    assert.equal(await owner(chown), `a(644 ${ids})`);
  for (const chown of ["nobody", "web:none", "4294967295", "1:2:3"])
    await assert.rejects(owner(chown), /invalid --chown/);
});

test("--chmod behaves like chmod", () => {
  const path = join(scratch, "modes");
  writeFileSync(path, "");
  for (const text of ["0640", "u=rwX,go=rX", "u+x,g=u-w", "a+X", "ug+s,o+t", "go=", "a-x+X", "4755", "u=o"]) {
    const before = statSync(path).mode & 0o7777;
    execFileSync("chmod", [text, path]);
    assert.equal(readChmod(text)(before, false), statSync(path).mode & 0o7777, text);
  }
  assert.equal(readChmod("+X")(0o600, true), 0o711);
  for (const text of ["888", "17777", "rwx", "u+x,"]) assert.throws(() => readChmod(text), /invalid chmod/);
});

test("--exclude, --parents and .dockerignore choose files", async () => {
  const files = { "a/x.js": "", "a/x.md": "", "a/b/y.js": "", "a/b/y.md": "", "c/z.md": "" };
  assert.equal(await copied("COPY a /", { files, excludes: ["*.md"] }), "b/ b/y.js b/y.md x.js");
  assert.equal(await copied("COPY a/x.* /", { files, excludes: ["*.md"] }), "x.js");
  assert.equal(await copied("COPY . /", { files, ignored: ["*", "!a/b/*.md"] }), "a/ a/b/ a/b/y.md");
  assert.equal(await copied("COPY **/*.js /", { files, parents: true }), "a/ a/b/ a/b/y.js a/x.js");
  assert.equal(await copied("COPY a/./b/y.js c /to", { files, parents: true }), "to/ to/b/ to/b/y.js to/c/ to/c/z.md");
  const onto = { files, parents: true, chown: "5", layers: [layer({ a: { type: "5", uid: 3 } })] };
  assert.equal(await copied("COPY a/x.js /", onto, access), "a/(755 3:0) a/x.js(644 5:5)");
  assert.equal(await copied("ADD t /", { files: { t: { data: tarOf(files) } }, excludes: ["a"] }), "c/ c/z.md");
  await assert.rejects(copy("COPY a/none /", { files, parents: true }), /not found/);
});

test("SOURCE_DATE_EPOCH sets the time of new entries and clamps later times", async () => {
  const asked = {
    files: { old: { mtimeS: 5 }, young: { mtimeS: 500 } },
    heredocs: [{ name: "../END", content: "" }],
    epochS: 100,
  };
  const times = await copied("COPY * /d/", asked, ({ mtimeNs }) => `@${mtimeNs / 10n ** 9n}`);
  assert.equal(times, "d/@100 d/END@100 d/old@5 d/young@100");
});

test("archives are detected by content and cannot escape their destination", async () => {
  const tar = tarOf({ "../a": "1", root: link("/"), "root/b": "2", hard: { type: "1", linkPath: "../../a" } });
  for (const data of [tar, gzipSync(tar), zstdCompressSync(tar), execFileSync("xz", { input: tar })]) {
    const context = tarContext(gzipSync(tarOf({ x: { data } })));
    assert.equal(await copied("ADD x /d", { context }), "d/ d/a=1 d/b=2 d/hard=>d/a d/root->/");
  }
  assert.equal(await copied("ADD x /", { files: { x: { data: tar } }, unpack: false }, access), "x(644 0:0)");
  assert.equal(await copied("ADD x y /", { files: { x: "", y: { data: Buffer.alloc(2048) } } }, () => ""), "x y");
  await assert.rejects(copy("ADD x /", { files: { x: { data: tar.subarray(0, 700) } } }), /invalid tar archive/);
});

test("receives a client's directory in interleaved chunks", async () => {
  const file = { mode: 0o100644, sizeBytes: 2, mtimeNs: 0n, linkPath: "", xattrs: {} };
  const folder = {
    entries: [
      { ...file, path: "a" },
      { ...file, path: "b" },
      { ...file, path: "c", linkPath: "a" },
      { ...file, path: "socket", mode: 0o140644 },
    ],
    fetch: (indexes: readonly number[]) =>
      Readable.from([...indexes, ...indexes].map((index, at) => ({ index, data: Buffer.from(String(at)) }))),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
  const context: ContextSource = { kind: "remote", sharedKey: "", open: () => Promise.resolve(folder) };
  assert.equal(await copied("COPY . /", { context }), "a=02 b=13 c=>a");
  folder.entries.push({ ...file, path: "../d" });
  await assert.rejects(copy("COPY . /", { context }), /is outside the build context/);
});

test("rejects malicious contexts and leaves nothing behind", async () => {
  const { pax, text: data } = blocking.sparseMap([], 2 ** 30 - 1);
  const refused: readonly (readonly [Files, RegExp])[] = [
    [{ "a/../../b": "" }, /is outside the build context/],
    [{ ["d/".repeat(600) + "f"]: "" }, /nested more than/],
    [{ ["n".repeat(300)]: "" }, /too long/],
    [{ a: { type: "1", linkPath: join(scratch, "outside") } }, /not an earlier file/],
    [{ a: "", "a/b": "" }, /not a directory/],
    [{ ".": link("/") }, /would replace/],
    [{ ".wh.etc": "" }, /marks a file as deleted/],
    [{ a: { pax, data }, b: { pax, data }, c: { pax, data } }, /unpacks to more than/],
  ];
  for (const [files, message] of refused) await assert.rejects(copy("COPY . /", { files }), message);
  assert.equal(existsSync(join(scratch, "build")), false);
  assert.throws(() => requireFreeSpace(scratch, 2 ** 60), /no space left/);
  const draft = new Draft([], 2_000);
  assert.throws(() => draft.directoryAt(["a", "b", "c", "d", "e"], draft.root), /too many files/);
});

test("a stalled upload can be aborted", async () => {
  const stream = new PassThrough();
  stream.write(Buffer.alloc(2 ** 21));
  await assert.rejects(copy("COPY . /", { context: { kind: "tar", stream }, signal: AbortSignal.timeout(50) }), {
    name: "TimeoutError",
  });
  assert.equal(existsSync(join(scratch, "build")), false);
});
