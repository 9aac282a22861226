// Standalone containers in a user namespace, on the real kernel. The first test uses the shim with sanitizers.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer, text } from "node:stream/consumers";
import { after, test } from "node:test";
import { specDeviceRules } from "../../agent/container/spec/devices.ts";
import { openUserNamespaces } from "../../agent/container/userns/node.ts";
import { DEFAULT_ID_MAP } from "../../agent/container/userns/range.ts";
import { ContainerFiles } from "../../agent/engine/files/files.ts";
import type { EngineContainer } from "../../agent/index.ts";
import { writeTar } from "../../deploy/packaging/demo-image/tar-writer.ts";
import { type TarEntry, TarReader, defaultShimPath, openCgroups } from "../../native/index.ts";
import { systemClock as clock } from "../../proto/base/clock.ts";
import { MachineOptions, StoredContainer } from "../../proto/gen/containers.ts";
import { Mount, Mount_Type } from "../../proto/gen/specs.ts";
import { WRITTEN, storage } from "../support/storage-driver.ts";
import { NEVER, exec, execOf, logOf, openEngine } from "./support/engine.ts";
import { makeTestBed } from "./support/tiny-root.ts";
import { setXattrOf, xattrsOf } from "./support/xattr.ts";

const ROOT = DEFAULT_ID_MAP.uid;
const PRIVATE = { usernsMode: "private" };
/** CAP_NET_RAW, permitted and effective. */
const NET_RAW = Buffer.from("0100000200200000000000000000000000000000", "hex");

const bed = makeTestBed();
for (const applet of ["chown", "ping", "rm", "umount", "unshare"])
  fs.symlinkSync("busybox", join(bed.layer, "bin", applet));
fs.chownSync(join(bed.layer, "home/bob"), 1000, 1001);
fs.copyFileSync("/bin/busybox", join(bed.layer, "grep"));
setXattrOf(join(bed.layer, "grep"), { name: "security.capability", value: NET_RAW });
let node = await openEngine(bed, "state");
let committed: Buffer = Buffer.of();
const files = new ContainerFiles({
  storage,
  clock,
  dir: join(bed.base, "copies"),
  images: {
    derive: async ({ layer }) => {
      committed = await buffer(layer);
      return "sha256:2";
    },
  },
});

after(async () => {
  await Promise.all(node.engine.list().map((container) => container.remove({ force: true, volumes: true })));
  node.close();
  await openCgroups().removeTree(bed.cgroupParent, NEVER);
  bed.remove();
});

async function reopen(surroundings: Parameters<typeof openEngine>[2] = {}): Promise<void> {
  node.close();
  node = await openEngine(bed, "state", surroundings);
}

function ownerOf(...path: string[]): string {
  const { gid, uid } = fs.lstatSync(join(...path));
  return `${uid}:${gid}`;
}

function volume(source: string, target: string, more: Partial<Mount> = {}): Mount {
  return { ...Mount.create({ type: Mount_Type.VOLUME, source, target }), ...more };
}

function entriesOf(tar: Buffer): ReadonlyMap<string, TarEntry> {
  const entries = new Map<string, TarEntry>();
  const ignore = (): void => undefined;
  new TarReader({ entry: (entry) => void entries.set(entry.path, entry), data: ignore, end: ignore }).push(tar);
  return entries;
}

async function outputOf(container: EngineContainer, change: Partial<ReturnType<typeof execOf>>): Promise<string> {
  const { stderr, stdout } = await container.createExec({ ...execOf(), ...change }).start({}, NEVER);
  return (await Promise.all([text(stdout), text(stderr)])).join("").trim();
}

test("root is unprivileged on the host, and files keep the container's IDs on disk", async () => {
  execFileSync("make", ["-s", "-C", join(import.meta.dirname, "../../native"), "sanitize"]);
  await reopen({ shimPath: `${defaultShimPath()}-sanitize` });
  const tmpfs = Mount.create({ type: Mount_Type.TMPFS, target: "/mem" });
  const image = Mount.create({ type: Mount_Type.IMAGE, source: "tiny", target: "/image" });
  const sysctls = { "kernel.msgmax": "9000", "fs.mqueue.msg_max": "20", "net.ipv4.ip_forward": "1" };
  const container = await node.run("echo ready > /dev/stdout; exec sleep 100", {
    container: { ...PRIVATE, init: true, oomScoreAdj: 7, sysctls, mounts: [volume("data", "/home/bob"), tmpfs, image] },
    options: { tmpfsOptions: { "/mem": "uid=7,gid=8" } },
  });
  const { dir, state } = container.view();
  assert.match(fs.readFileSync(`/proc/${state.pid}/status`, "utf8"), new RegExp(`^Uid:(\t${ROOT}){4}$`, "m"));
  const ofRoot = "/ /bin/busybox /etc/hosts /dev /dev/null /dev/shm /dev/mqueue /.dockerenv /sys/class/net/lo";
  assert.equal(await exec(container, "sh", "-c", `stat -c %u:%g ${ofRoot} | busybox uniq`), "0 0:0");
  assert.equal(
    await exec(container, "stat", "-c", "%u:%g", "/home/bob", "/image/home/bob", "/mem"),
    "0 1000:1001\n1000:1001\n7:8",
  );
  const script = "touch /new /home/bob/new /dev/mqueue/q; chown 5:6 /new; echo >> /etc/passwd; echo >> /etc/hosts";
  assert.equal(await exec(container, "sh", "-ec", script), "0");
  assert.deepEqual(
    [ownerOf(dir, WRITTEN, "new"), ownerOf(dir, WRITTEN, "etc/passwd"), ownerOf(node.volumes.dirOf("data"), "new")],
    ["5:6", "0:0", "0:0"],
  );
  const settings = ["self/oom_score_adj", "1/oom_score_adj", "sys/kernel/msgmax", "sys/fs/mqueue/msg_max"];
  assert.equal(await exec(container, "cat", ...settings.map((name) => `/proc/${name}`)), "0 7\n7\n9000\n20");
  assert.equal(await exec(container, "cat", "/proc/sys/net/ipv4/ping_group_range"), "0 0\t9999999");

  const asBob = (command: string, tty = false): Promise<string> =>
    outputOf(container, { user: "bob", tty, args: ["sh", "-c", command] });
  assert.equal(await asBob("id -G > /dev/stderr"), "1001 2000");
  assert.equal(await asBob("stat -L -c %u:%g /dev/stdin", true), "1000:5");
  assert.equal(await asBob("/grep CapEff /proc/self/status"), "CapEff:\t0000000000002000");
  assert.match(
    await outputOf(container, { user: "10000000", args: ["id"] }),
    /outside the user namespace.*--userns host/,
  );
  await container.kill(9);
  assert.deepEqual(await logOf(container), ["ready"]);
  await reopen();
  const onHost = await node.run("stat -c %u:%g /v /v/new", { container: { mounts: [volume("data", "/v")] } });
  assert.deepEqual(await logOf(onHost), ["1000:1001", "0:0"]);
});

test("capabilities cover the container's network, but not its mounts or the host's files", async () => {
  const dir = join(bed.base, "host");
  fs.mkdirSync(join(dir, "open"), { recursive: true });
  fs.chmodSync(join(dir, "open"), 0o777);
  const volumeOptions = { type: "none", o: "bind", device: dir };
  const mounts = [
    Mount.create({ type: Mount_Type.BIND, source: dir, target: "/bind" }),
    volume("bound", "/bound", { volumeOptions }),
    volume("data", "/ro", { readOnly: true }),
    volume("data", "/part", { volumeSubpath: "new" }),
  ];
  const container = await node.run("sleep 100", {
    container: { ...PRIVATE, tty: true, capabilityAdd: ["ALL"], mounts },
    options: { ipc: "shareable" },
  });
  const allowed =
    "ip addr add 10.9.9.9/32 dev lo; ping -c1 127.0.0.1 >/dev/null; hostname x; touch /bind/open/f /dev/console";
  assert.equal(await exec(container, "sh", "-ec", allowed), "0");
  assert.equal(ownerOf(dir, "open/f"), `${ROOT}:${ROOT}`);
  assert.equal(await exec(container, "stat", "-c", "%u:%g", "/part"), "0 0:0");
  const denied = ["touch /bind/f", "touch /bound/f", "umount /proc/sys", "mount -o remount,rw /ro"];
  assert.equal(await exec(container, "unshare", "-m", "mount", "-t", "tmpfs", "x", "/tmp"), "0");
  for (const command of [...denied, ...denied.map((each) => `unshare -m ${each}`)])
    assert.match(
      await exec(container, "sh", "-c", command),
      /^[1-9].*(denied|not permitted|Invalid argument)/,
      command,
    );

  const mode = `container:${container.id}`;
  const sidecar = await node.run("ip addr del 10.9.9.9/32 dev lo && readlink /proc/self/ns/user", {
    container: { ...PRIVATE, capabilityAdd: ["NET_ADMIN"] },
    options: { pid: mode, ipc: mode },
    networkMode: mode,
  });
  assert.deepEqual(await logOf(sidecar), [fs.readlinkSync(`/proc/${container.view().state.pid}/ns/user`)]);
});

test("copies, exports and commits have the container's IDs, whether it is stopped or running", async () => {
  const container = await node.create("sleep 100", { container: { ...PRIVATE, mounts: [volume("copied", "/v")] } });
  const put = (path: string, member: Parameters<typeof writeTar>[0][number]): Promise<void> =>
    files.put(container, { path, tar: Readable.from([writeTar([member])]), keepsKinds: true, isUsers: false }, NEVER);
  const pax = { "SCHILY.xattr.security.capability": NET_RAW };
  for (const name of ["stopped", "running"]) {
    if (name === "running") await container.start();
    for (const path of ["/", "/v"]) {
      await put(path, { path: `${name}/file`, data: Buffer.from("x"), uid: 33, gid: 34, pax });
      const copy = entriesOf(await buffer(files.get(container, join(path, name), NEVER)));
      assert.deepEqual(
        [...copy.values()].map(({ gid, uid }) => `${uid}:${gid}`),
        ["0:0", "33:34"],
      );
      assert.deepEqual(copy.get(`${name}/file`)?.xattrs.get("security.capability"), NET_RAW);
    }
    const onDisk = join(node.volumes.dirOf("copied"), name, "file");
    assert.equal(ownerOf(onDisk), "33:34");
    assert.deepEqual(xattrsOf(onDisk), [`security.capability=${NET_RAW.toString("hex")}`]);
    assert.equal(entriesOf(await buffer(files.export(container, NEVER))).get("home/bob/")?.uid, 1000);
    await assert.rejects(put("/", { path: "far", uid: 10_000_000 }), /uid 10000000 is outside the user namespace/);
  }
  assert.equal(await exec(container, "sh", "-c", "rm /bin/yes; stat -c %u:%g /stopped/file"), "0 33:34");
  await files.commit(container, { pauses: true } as Parameters<ContainerFiles["commit"]>[1], NEVER);
  const layer = entriesOf(committed);
  assert.deepEqual([layer.get("running/file")?.uid, layer.get("bin/")?.uid, layer.has("bin/.wh.yes")], [33, 0, true]);
});

test("a container keeps its mode and range when the node's default changes", async () => {
  const mapOf = async (id: string): Promise<string> =>
    (await exec(node.engine.find(id), "cat", "/proc/self/uid_map", "/proc/self/gid_map")).replace(/\s+/g, " ");
  const before = await node.run("sleep 100");
  await reopen({
    userns: { idMap: { uid: 300_000, gid: 400_000, size: 65_536 }, isDefault: true, obstacle: undefined },
  });
  const [remapped, optedOut] = [
    await node.run("sleep 100"),
    await node.run("sleep 100", { container: { usernsMode: "host" } }),
  ];
  await node.engine.find(before.id).restart({ graceMs: 0 });
  for (const { id } of [before, optedOut]) assert.equal(await mapOf(id), "0 0 0 4294967295 0 0 4294967295");
  await reopen();
  assert.equal(await mapOf(remapped.id), "0 0 300000 65536 0 400000 65536");
  await node.engine.find(remapped.id).restart({ graceMs: 0 });
  assert.equal(await mapOf(remapped.id), "0 0 300000 65536 0 400000 65536");

  // An older release reads the record without translating it, and builds the device rules at each start.
  const { config } = StoredContainer.decode(fs.readFileSync(join(remapped.view().dir, "container.pb")));
  assert.throws(() => specDeviceRules(config?.options ?? MachineOptions.create(), []), /needs tsswarm 0\.3\.0/);
});

test("what cannot work in a user namespace is an error that names the way out", async () => {
  const other = await node.create("true");
  for (const asked of [
    { options: { privileged: true } },
    { options: { pid: "host" } },
    { options: { ipc: "host" } },
    { options: { uts: "host" } },
    { networkMode: "host" },
    { networkMode: `container:${other.id}` },
  ])
    await assert.rejects(node.create("true", { ...asked, container: PRIVATE }), /--userns host/);
  const mounts = [volume("ram", "/v", { volumeOptions: { type: "ramfs", device: "ramfs" } })];
  await assert.rejects(
    node.run("true", { container: { ...PRIVATE, mounts } }),
    /\/v: .*idmapped mounts.*--userns host/,
  );
});

test("the probe finds whether the node can create user namespaces", async (t) => {
  const options = { stateDir: bed.base, clock };
  assert.equal((await openUserNamespaces(options, NEVER)).obstacle, undefined);
  process.env["TSSWARM_TEST_NO_USERNS"] = "1";
  t.after(() => delete process.env["TSSWARM_TEST_NO_USERNS"]);
  await assert.rejects(
    openUserNamespaces({ ...options, usernsRemap: "default" }, NEVER),
    /--userns-remap: .*Linux 5\.19/,
  );
  await reopen({ userns: await openUserNamespaces(options, NEVER) });
  await assert.rejects(node.create("true", { container: PRIVATE }), /cannot create a user namespace.*--userns host/);
  assert.equal(fs.existsSync(join(bed.base, "userns-probe")), false);
});
