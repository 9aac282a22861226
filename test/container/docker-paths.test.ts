// Binds of Docker's data directory on the real kernel. The host's own is never mounted.

import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { withDockerPaths } from "../../agent/container/docker-paths.ts";
import { Roots } from "../../agent/engine/files/roots.ts";
import { mountWarnings } from "../../deploy/daemon/http/containers/create.ts";
import { openCgroups } from "../../native/index.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { silentLogger as logger } from "../../proto/base/log.ts";
import { ContainerSpec, Mount, Mount_Type } from "../../proto/gen/specs.ts";
import { untilPasses } from "../support/time/until-passes.ts";
import { storage } from "../support/storage-driver.ts";
import { NEVER, exec, logOf, openEngine } from "./support/engine.ts";
import { makeTestBed } from "./support/tiny-root.ts";

const bed = makeTestBed();
const state = join(bed.base, "state");
const dockerPaths = {
  volumes: join(state, "volumes"),
  containers: join(state, "logs"),
  root: join(bed.base, "docker-root"),
  literalVolumes: join(bed.base, "docker-volumes"),
  hasDockerd: () => false,
};
const deps = { dir: join(state, "engine"), dockerPaths, logger };
const { close, create, engine, run, volumes } = await openEngine(bed, "state", { dockerPaths });
const data = await createVolume("data");
mkdirSync(join(state, "logs/abc"), { recursive: true });
writeFileSync(join(state, "logs/abc/abc-json.log"), "line\n");
writeFileSync(join(state, "key"), "secret\n");
writeFileSync(join(state, "volumes/.users/abc"), "");

after(async () => {
  await Promise.all(engine.list().map((container) => container.remove({ force: true, volumes: true })));
  close();
  await openCgroups().removeTree(bed.cgroupParent, NEVER);
  bed.remove();
});

async function createVolume(name: string): Promise<string> {
  const { mountpoint } = await volumes.create({ name, driver: "", labels: {}, options: {} }, NEVER);
  writeFileSync(join(mountpoint, "file"), `${name}\n`);
  return mountpoint;
}

function bind(below: string, target = "/d"): Mount {
  return Mount.create({ source: `/var/lib/docker${below}`, target });
}

test("/var/lib/docker has the node's volumes, including later ones, its logs and nothing else", async () => {
  const container = await run("exec sleep 600", { container: { mounts: [{ ...bind("/"), readOnly: true }] } });
  await createVolume("later");
  const sh = (script: string): Promise<string> => exec(container, "sh", "-c", script);
  assert.equal(await sh("ls -A /d; ls -A /d/volumes/.users"), "0 containers\nvolumes");
  assert.equal(await sh("cat /d/volumes/*/_data/file /d/containers/abc/*-json.log"), "0 data\nlater\nline");
  assert.match(await sh("cat /d/volumes/../key"), /No such file/);
  assert.match(await sh("touch /d/volumes/data/_data/x"), /Read-only/);
});

test("a read-only bind sees a volume that is mounted later, and cannot write to it", async (t) => {
  const options = { type: "tmpfs", device: "tmpfs" };
  const { mountpoint } = await volumes.create({ name: "mounted", driver: "", labels: {}, options }, NEVER);
  const binds = [
    bind("", "/a"),
    bind("/volumes", "/b/volumes"),
    bind("/volumes/mounted/_data", "/c/volumes/mounted/_data"),
    Mount.create({ source: state, target: "/d" }),
    Mount.create({ source: dockerPaths.volumes, target: "/e/volumes" }),
  ];
  const mounts = binds.map((mount) => ({ ...mount, readOnly: true }));
  const backup = await run("exec sleep 600", { container: { mounts } });
  const own = Mount.create({ type: Mount_Type.VOLUME, source: "mounted", target: "/v" });
  const writer = await run("exec sleep 600", { container: { mounts: [own] } });
  t.after(async () => {
    for (const each of [backup, writer]) await each.remove({ force: true, volumes: true });
    await volumes.remove("mounted", NEVER);
  });
  await exec(writer, "sh", "-c", "echo row > /v/file");
  const sh = (script: string): Promise<string> => exec(backup, "sh", "-c", script);
  await untilPasses(async () => assert.equal(await sh("cat /?/volumes/mounted/_data/file | wc -l"), "0 5"));
  await sh("for d in /?/volumes/mounted/_data; do touch $d/written; done");
  assert.deepEqual(readdirSync(mountpoint), ["file"]);
});

test("its subdirectories and paths in them are mapped, also for copying from a stopped container", async () => {
  const mounts = [
    bind(""),
    bind("/volumes", "/d/volumes"),
    bind("/volumes/data/_data", "/one"),
    bind("/containers", "/logs"),
  ];
  const container = await run("echo new > /one/new; cat /d/volumes/data/_data/new /logs/abc/*", {
    container: { mounts },
  });
  assert.deepEqual(await logOf(container), ["new", "line"]);
  await using root = await new Roots(systemClock, storage).open(container, NEVER);
  assert.equal(readFileSync(`${root.whole}/one/file`, "utf8"), "data\n");
  assert.throws(() => writeFileSync(`${root.whole}/logs/new`, ""), { code: "EROFS" });
  assert.deepEqual(readdirSync(join(state, "volumes/.users")), ["abc"]);
});

test("a copy from a stopped container does not see the volume store's bookkeeping, or the container's tmpfs", async () => {
  const mounts = [bind(""), bind("/volumes", "/v"), Mount.create({ type: Mount_Type.TMPFS, target: "/scratch" })];
  const container = await create("true", { container: { mounts } });
  await using root = await new Roots(systemClock, storage).open(container, NEVER);
  for (const dir of ["d/volumes", "v"]) {
    assert.equal(readFileSync(`${root.whole}/${dir}/data/_data/file`, "utf8"), "data\n");
    assert.deepEqual(readdirSync(`${root.whole}/${dir}/.users`), []);
    assert.throws(() => writeFileSync(`${root.whole}/${dir}/.users/new`, ""), { code: "EROFS" });
  }
  assert.equal(existsSync(`${root.whole}/scratch`), false);
});

test("a path cannot lead to other state, and a missing one is not created", async () => {
  symlinkSync(state, join(data, "link"));
  const start = (below: string): Promise<unknown> => run("true", { container: { mounts: [bind(below)] } });
  await assert.rejects(start("/volumes/data/_data/link"), /link is outside the volume/);
  await assert.rejects(start("/volumes/.users"), /does not exist/);
  await assert.rejects(
    start("/volumes/none/_data"),
    /does not exist: \/var\/lib\/docker\/volumes\/none\/_data, which is/,
  );
  const creating = { ...bind("/volumes/none"), bindCreateSrc: true, bindMapped: true };
  await assert.rejects(withDockerPaths([creating], deps), /does not exist/);
  assert.equal(existsSync(join(state, "volumes/none")), false);
});

test("a bind is literal with the label, from an earlier release, and with a warning where dockerd is installed", async () => {
  const mounts = [{ ...bind("/volumes"), bindCreateSrc: true }];
  const labelled = await create("true", { container: { mounts, labels: { "tsswarm.docker-paths": "literal" } } });
  assert.deepEqual(await withDockerPaths(labelled.view().config.container.mounts, deps), mounts);
  assert.deepEqual(await withDockerPaths(mounts, deps), mounts);
  const mapped = [{ ...bind("/volumes"), bindMapped: true }];
  const hasDockerd = (): boolean => true;
  assert.deepEqual(await withDockerPaths(mapped, { ...deps, dockerPaths: { ...dockerPaths, hasDockerd } }), mapped);
  const spec = { ...ContainerSpec.create(), mounts };
  assert.match(
    mountWarnings(spec, { ...dockerPaths, hasDockerd }).join(),
    /volumes shows Docker's data and none of tsswarm's/,
  );
  assert.deepEqual(mountWarnings({ ...spec, labels: { "tsswarm.docker-paths": "literal" } }, dockerPaths), []);
});

test("a volume that an uninstalled Docker left behind is bound literally, and a container is told which it gets", async () => {
  await createVolume("shop");
  const mounts = [{ ...bind("/volumes/shop/_data"), bindMapped: true }];
  const warnings = (): string => mountWarnings({ ...ContainerSpec.create(), mounts }, dockerPaths).join();
  mkdirSync(join(dockerPaths.literalVolumes, "shop"), { recursive: true });
  assert.deepEqual(await withDockerPaths(mounts, deps), mounts);
  assert.match(warnings(), /shows Docker's data and none of tsswarm's, because .*docker-volumes\/shop exists/);
  rmSync(join(dockerPaths.literalVolumes, "shop"), { recursive: true });
  assert.equal((await withDockerPaths(mounts, deps))[0]?.source, dockerPaths.volumes);
  assert.match(warnings(), /shop\/_data gets tsswarm's volumes: .*tsswarm.docker-paths=literal/);
});

test("the logs are read-only even in a writable bind", async () => {
  const mounts = [bind(""), bind("/containers", "/logs"), bind("/containers/abc", "/one")];
  const container = await run("exec sleep 600", { container: { mounts } });
  for (const dir of ["/d/containers", "/logs/abc", "/one"])
    assert.match(await exec(container, "sh", "-c", `touch ${dir}/new`), /Read-only/, dir);
  assert.match(
    mountWarnings({ ...ContainerSpec.create(), mounts }, dockerPaths).join(),
    /container logs \(read-only\)/,
  );
});

test("a volume whose _data was moved to another disk and linked keeps its data", async () => {
  const [dir, moved] = [await createVolume("linked"), join(bed.base, "other-disk")];
  rmSync(dir, { recursive: true });
  mkdirSync(moved);
  writeFileSync(join(moved, "rows"), "kept");
  symlinkSync(moved, dir);
  const mounts = [Mount.create({ type: Mount_Type.VOLUME, source: "linked", target: "/v" })];
  assert.equal(await exec(await run("exec sleep 600", { container: { mounts } }), "cat", "/v/rows"), "0 kept");
});
