// docker cp, diff, export and commit against a real daemon, with running, exited and never-started containers.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { type TarMember, writeTar } from "../../deploy/packaging/demo-image/tar-writer.ts";
import { type TarEntry, TarReader } from "../../native/index.ts";
import { Scripts } from "./support/scripts.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "files", workers: 0 });
const scripts = new Scripts(lab);
const { api } = scripts;

const file = (path: string, text: string, more: Partial<TarMember> = {}): TarMember => ({
  path,
  data: Buffer.from(text),
  ...more,
});
const archive = (id: string, path: string): string => `/containers/${id}/archive?path=${encodeURIComponent(path)}`;

async function entriesOf(target: string): Promise<Map<string, TarEntry & { readonly text: string }>> {
  const { bytes, status, text } = await api.call(`GET ${target}`);
  assert.equal(status, 200, text.slice(0, 200));
  const entries: TarEntry[] = [];
  const reader = new TarReader({
    entry: (entry) => void entries.push(entry),
    data: () => undefined,
    end: () => undefined,
  });
  reader.push(bytes);
  reader.finish();
  const textOf = ({ dataOffset, sizeBytes }: TarEntry): string =>
    bytes.toString("utf8", dataOffset, dataOffset + sizeBytes);
  return new Map(entries.map((entry) => [entry.path, { ...entry, text: textOf(entry) }]));
}

async function changesOf(id: string): Promise<readonly string[]> {
  const changes = await api.ok<{ Path: string; Kind: number }[] | null>(`GET /containers/${id}/changes`);
  return (changes ?? []).map(({ Kind, Path }) => `${"CAD"[Kind]} ${Path}`).sort();
}

function folder(name: string): string {
  const path = `${lab.scratch}/${name}`;
  mkdirSync(path);
  writeFileSync(`${path}/kept`, "of the machine");
  return path;
}

test("files copied in before start are visible, also in volumes, and can be copied out after exit", async () => {
  const script = "cat /v/a /work/deep/b; stat -c ' %u:%g %a %h %Y' /work/deep/b; echo out > /v/out";
  const id = await scripts.create(script, { Binds: ["data:/v"] }, { WorkingDir: "/work" });
  const linked = [
    file("deep/b", "b", { uid: 7, gid: 8, mode: 0o4750, mtimeS: 99 }),
    { path: "c", type: "1", linkPath: "deep/b" },
  ];
  await Promise.all([
    api.ok(`PUT ${archive(id, "/")}`, gzipSync(writeTar([file("v/a", "a")]))),
    api.ok(`PUT ${archive(id, "/work")}`, writeTar(linked)),
  ]);
  assert.equal(await scripts.finish(id), "ab 7:8 4750 2 99");
  assert.equal((await entriesOf(archive(id, "/v/out"))).get("out")?.text, "out\n");
  assert.deepEqual([...(await entriesOf(archive(id, "v/"))).keys()], ["v/", "v/a", "v/out"]);
  assert.deepEqual([...(await entriesOf(archive(id, "/v/."))).keys()], ["./", "./a", "./out"]);
  const exported = await entriesOf(`/containers/${id}/export`);
  assert.deepEqual(
    ["bin/sh", "v/", "v/a"].map((path) => exported.has(path)),
    [true, true, false],
  );
  assert.equal(exported.get("work/deep/b")?.linkPath, "work/c");
});

test("resolves symlinks inside the container", async () => {
  const outside = folder("outside");
  const id = await scripts.idle();
  await scripts.exec(id, `ln -s ${outside} /abs; ln -s ../../..${outside} /rel; ln -s /loop /loop`);
  assert.match(await api.refusal(`GET ${archive(id, "/abs/kept")}`), /^404 Could not find the file \/abs\/kept in/);
  await api.ok(`PUT ${archive(id, "/")}`, writeTar([file("abs/kept", "x"), file("rel/new", "y")]));
  assert.equal(await scripts.exec(id, `cat ${outside}/*`), "xy");
  assert.deepEqual([readdirSync(outside), readFileSync(`${outside}/kept`, "utf8")], [["kept"], "of the machine"]);
  const header = String((await api.call(`HEAD ${archive(id, "/rel")}`)).headers["x-docker-container-path-stat"]);
  assert.partialDeepStrictEqual(JSON.parse(atob(header)), { name: "rel", mode: 2 ** 27 + 0o777, linkTarget: outside });
  assert.match(await api.refusal(`GET ${archive(id, "/loop")}`), /^400 too many links/);
  assert.deepEqual([...(await entriesOf(archive(id, "/proc"))).keys()], ["proc/"]);
});

test("read-only paths stay read-only whether or not the container runs", async () => {
  const [fixed, open] = [folder("fixed"), folder("open")];
  const host = { ReadonlyRootfs: true, Binds: [`${fixed}:/fixed:ro`, `${open}/kept:/one`] };
  for (const id of [await scripts.create("true", host), await scripts.idle(host)]) {
    const tar = writeTar([file("kept", "x")]);
    assert.equal(await api.refusal(`PUT ${archive(id, "/")}`, tar), "400 container rootfs is marked read-only");
    assert.equal(await api.refusal(`PUT ${archive(id, "/fixed")}`, tar), "400 mounted volume is marked read-only");
    await api.ok(`PUT ${archive(id, "/")}`, writeTar([file("one", id)]));
    assert.equal(readFileSync(`${open}/kept`, "utf8"), id);
  }
});

test("rejects an invalid upload without losing any file", async () => {
  const bound = folder("bound");
  const id = await scripts.idle({ Binds: [`${bound}:/a/b`] });
  const cases: readonly (readonly [string, Uint8Array, RegExp])[] = [
    [archive(id, "/a/b"), writeTar([file("kept", "x".repeat(5000))]).subarray(0, 2000), /^400 invalid tar archive/],
    [archive(id, "/a/b"), writeTar([file("../x", "")]), /^400 .* is outside the destination directory/],
    [archive(id, "/"), writeTar([file("a", "")]), /^400 cannot replace "b": it is a mount point/],
    [`${archive(id, "/")}&noOverwriteDirNonDir=1`, writeTar([file("bin", "")]), /^400 cannot overwrite directory/],
    [archive(id, "/a/b/kept"), writeTar([]), /^400 .* is not a directory/],
    [archive(id, "/none"), writeTar([]), /^404/],
    [archive(id, ""), writeTar([]), /^400 .*path cannot be empty/],
  ];
  for (const [target, tar, words] of cases) assert.match(await api.refusal(`PUT ${target}`, tar), words);
  assert.equal(await scripts.exec(id, "ls -A /a/b; cat /a/b/kept; ls -a / | grep tsswarm-"), "kept\nof the machine");
});

test("copyUIDGID gives the files to the container's user", async () => {
  const id = await scripts.create("stat -c %u:%g /f", {}, { User: "app" });
  await api.ok(`PUT ${archive(id, "/")}`, writeTar([file("etc/passwd", "app:x:12:34::/:/bin/sh\n")]));
  await api.ok(`PUT ${archive(id, "/")}&copyUIDGID=1`, writeTar([file("f", "")]));
  assert.equal(await scripts.finish(id), "12:34");
});

test("a copy survives the container's exit, and an aborted copy releases the container", async () => {
  const id = await scripts.idle({ Tmpfs: { "/t": "" } });
  await scripts.exec(id, "mkdir /t/d; head -c 8192000 /dev/zero > /t/d/a; echo last > /t/d/b");
  const [read, dropped] = [await api.open(`GET ${archive(id, "/t/d")}`), await api.open(`GET ${archive(id, "/t/d")}`)];
  await api.ok(`POST /containers/${id}/kill`);
  assert.ok((await buffer(read)).includes("last\n"));
  dropped.destroy();
  await api.ok(`DELETE /containers/${id}`);
});

test("commit keeps the changes that diff lists, and the image can be saved and loaded", async () => {
  const first = await scripts.idle({}, { Env: ["A=1"] });
  assert.deepEqual(await changesOf(first), []);
  const capability = Buffer.from("0100000200040000000000000000000000000000", "hex");
  await api.ok(
    `PUT ${archive(first, "/")}`,
    writeTar([file("able", "", { pax: { "SCHILY.xattr.security.capability": capability } })]),
  );
  await scripts.exec(first, "mkdir -p /d/sub /e; touch /d/old /d/sub/x /e/gone /e/same");
  await api.ok(`POST /commit?container=${first}&repo=made&tag=1`);
  assert.equal(await scripts.exec(first, "echo runs"), "runs");

  const second = await scripts.create(
    "rm -r /d /e/gone; mkdir -p /d/sub; echo é > /d/é; ln /d/é /e/link",
    {},
    { Image: "made:1" },
  );
  await scripts.finish(second);
  assert.deepEqual(await changesOf(second), [
    "A /d/é",
    "A /e/link",
    "C /d",
    "C /d/sub",
    "C /e",
    "D /d/old",
    "D /d/sub/x",
    "D /e/gone",
  ]);
  assert.match(await api.refusal(`POST /commit?container=${second}&changes=RUN+x`), /^400 .*RUN is not a valid/);
  const changes = encodeURIComponent("ENV A=$A-2\r\nWORKDIR /e");
  await api.ok(`POST /commit?container=${second}&repo=made:2&comment=why&changes=${changes}`, { Env: ["B=3"] });
  assert.equal((await api.call("GET /images/made:2/get?platform=linux/amd64&platform=linux/arm64")).status, 400);
  const saved = await api.call("GET /images/made:2/get");
  await api.ok("DELETE /images/made:2");
  assert.match((await api.call("POST /images/load", saved.bytes)).text, /Loaded image: made:2/);
  assert.equal((await api.ok<{ Comment: string }[]>("GET /images/made:2/history"))[0]?.Comment, "why");

  const third = await scripts.create("echo $A $B $(find /d /e | sort) $(stat -c %h link)", {}, { Image: "made:2" });
  assert.equal(await scripts.finish(third), "1-2 3 /d /d/sub /d/é /e /e/link /e/same 2");
  const kept = (await entriesOf(archive(third, "/able"))).get("able")?.xattrs.get("security.capability");
  assert.deepEqual(Buffer.from(kept ?? []), capability);
});
