// Everything that uses layers behaves the same on each storage driver, on a disk that is mounted noexec and nosuid. For
// vfs, that disk is two stacked overlays. The kernel allows no third, so any overlay mount would fail there.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, readdirSync } from "node:fs";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { ContainerFiles } from "../../agent/engine/files/files.ts";
import { writeTar } from "../../deploy/packaging/demo-image/tar-writer.ts";
import { systemClock as clock } from "../../proto/base/clock.ts";
import { ContainerConfig } from "../../proto/gen/containers.ts";
import { Mount, Mount_Type } from "../../proto/gen/specs.ts";
import { BASE, buildNodeDir, openBuildNode } from "../build/support/node.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { storage } from "../support/storage-driver.ts";
import { NEVER, logOf } from "./support/engine.ts";
import { Harness } from "./support/harness.ts";

const OPTIONS = "noexec,nosuid,nodev";
const STACKED = `for n in 1 2; do mkdir ../u$n ../w$n; mount -t overlay -o lowerdir=$0,upperdir=$0/../u$n,workdir=$0/../w$n,${OPTIONS} disk $0; done`;
const disk = buildNodeDir("state");
mkdirSync(disk);
execFileSync("sh", ["-ec", storage.name === "vfs" ? STACKED : `mount -o bind,${OPTIONS} $0 $0`, disk], { cwd: disk });

test("an image is built, run, copied into, mounted and used to populate a volume, and stays unchanged", async (t) => {
  const { build, close, engine, images } = await openBuildNode("state");
  t.after(async () => {
    for (const container of engine.list()) await container.remove({ force: true, volumes: true });
    await eventually(() => readdirSync(`${disk}/engine`).length === 0 || undefined);
    await close();
    execFileSync("sh", ["-c", "while umount -lq $0; do :; done", disk]);
  });
  const dockerfile = `FROM ${BASE}\nRUN mkdir /data && echo image > /data/a && touch /data/gone\nRUN rm /data/gone`;
  const { id } = await build(dockerfile);
  using _ = engine.lend(await images.resolve(id));
  const mounts = [
    Mount.create({ type: Mount_Type.VOLUME, target: "/data" }),
    Mount.create({ type: Mount_Type.IMAGE, source: id, target: "/shared", image: { subpath: "data" } }),
  ];
  const script = `echo more | tee -a /data/a /copied /shared/a >/dev/null 2>&1
    echo $(ls /data) $(cat /data/a /shared/a /copied) $(cut -d' ' -f5,6 /proc/self/mountinfo | grep -c '^/ .*nosuid')`;
  const config = ContainerConfig.create({ container: { image: id, args: ["sh", "-c", script], mounts } });
  const container = await engine.create({ name: "", config }, NEVER);
  const files = new ContainerFiles({ dir: `${disk}/copies`, clock, images, storage });
  await container.start();
  assert.deepEqual(await logOf(container), ["a image more image more 0"]);
  const tar = Readable.from([writeTar([{ path: "copied", data: Buffer.from("copy\n") }])]);
  await files.put(container, { path: "/", tar, keepsKinds: false, isUsers: false }, NEVER);
  await container.start();
  assert.equal((await logOf(container))[1], "a image more more image copy more 0");
  assert.equal(await files.writtenBytes(container.view(), NEVER), "copy\nmore\n".length);
  assert.equal(read(await buffer(files.export(container, NEVER)), "copied"), "copy\nmore\n");
  const args = ["sh", "-c", "cat /shared/a; exec 2>/dev/null; mount -o remount,bind,rw /shared; echo own > /shared/a"];
  const remounts = ContainerConfig.create({ container: { image: id, args, mounts }, options: { privileged: true } });
  const privileged = await engine.create({ name: "", config: remounts }, NEVER);
  await privileged.start();
  assert.deepEqual(await logOf(privileged), ["image"]);
  let exported = "";
  const take = async (output: AsyncIterable<Uint8Array>) => void (exported = read(await buffer(output), "data"));
  await build(dockerfile, { output: { kind: "files", take } });
  assert.equal(exported, "image\n");
});

if (storage.name === "btrfs")
  test("a size limit covers files that are copied in before the first start, and after a failed one", async () => {
    const { engine, images } = await openBuildNode("limited");
    const options = { storageOptions: { size: "10m" } };
    const config = ContainerConfig.create({ container: { image: BASE, args: ["true"], dir: "/etc/group" }, options });
    const container = await engine.create({ name: "", config }, NEVER);
    const files = new ContainerFiles({ dir: buildNodeDir("copies"), clock, images, storage });
    const big = writeTar([{ path: "big", data: Buffer.alloc(12 * 2 ** 20, 1) }]);
    const copy = () =>
      files.put(container, { path: "/", tar: Readable.from([big]), keepsKinds: false, isUsers: false }, NEVER);
    await assert.rejects(copy, { code: "ResourceExhausted", message: /quota exceeded/ });
    await assert.rejects(container.start(), /not a directory/i);
    await assert.rejects(copy, { code: "ResourceExhausted", message: /quota exceeded/ });
  });

test("a private copy takes the writes to a mounted image", async (t) => {
  const harness = new Harness();
  t.after(() => harness.close());
  const { base, layer } = harness.bed;
  const copy = { type: "bind", source: `${base}/source`, layers: [layer], writableDir: `${base}/private/0` };
  const { stdout } = await harness.run({
    mounts: [{ ...copy, destination: "/own", options: ["subpath=etc"] }],
    args: ["sh", "-c", "echo mine > /own/group; cat /own/group; grep -c ' - overlay ' /proc/self/mountinfo"],
  });
  assert.equal(stdout, `mine\n${storage.trees === undefined ? 2 : 0}\n`);
  assert.match(readFileSync(`${layer}/etc/group`, "utf8"), /^root:/);
});

function read(tar: Buffer, path: string): string {
  return execFileSync("tar", ["-xO", "--ignore-zeros", path], { input: tar, encoding: "utf8" });
}
