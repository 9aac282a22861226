// Tests how volume options become mount arguments, and which of an image's volumes are created.

import assert from "node:assert/strict";
import dns from "node:dns/promises";
import { syncBuiltinESMExports } from "node:module";
import { test } from "node:test";
import { imageVolumes } from "../../../../agent/container/volumes.ts";
import { VolumeContent } from "../../../../agent/volume/content.ts";
import type { FileSystemMount } from "../../../../native/index.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import { volumeMount } from "../../../../proto/model/volume/volume.ts";

const [RDONLY, NOEXEC, BIND] = [1, 8, 4096];

test("options of docker's local driver become mount flags and file system data", () => {
  assert.equal(volumeMount({}), undefined);
  assert.deepEqual(volumeMount({ type: "tmpfs", device: "tmpfs", o: "size=1m,noexec,uid=1000,ro" }), {
    type: "tmpfs",
    device: "tmpfs",
    flags: RDONLY | NOEXEC,
    data: "size=1m,uid=1000",
  });
  assert.equal(volumeMount({ type: "none", device: "/srv", o: "bind" })?.flags, BIND);
  const nfs = { type: "nfs", device: ":/export", o: "addr=10.0.0.1,rw,nfsvers=4" };
  assert.deepEqual(volumeMount(nfs), { type: "nfs", device: ":/export", flags: 0, data: "addr=10.0.0.1,nfsvers=4" });
  const refused: readonly (readonly [Readonly<Record<string, string>>, RegExp])[] = [
    [{ o: "bind", device: "/srv" }, /missing required option: "type"/],
    [{ type: "none", device: "srv", o: "bind" }, /must be an absolute path/],
    [{ type: "../x", device: "x" }, /not a valid file system type/],
    [{ type: "tmpfs", device: "x", colour: "red" }, /invalid option: "colour"/],
    [{ type: "tmpfs", device: "x", o: "x".repeat(5_000) }, /longer than/],
  ];
  for (const [options, message] of refused)
    assert.throws(() => volumeMount(options), { code: "InvalidArgument", message });
});

test("skips an image's volume if a service volume already covers its path", () => {
  const mount = (type: Mount_Type, target: string, readOnly = false): Mount => ({
    ...Mount.create(),
    type,
    target,
    readOnly,
  });
  const targets = (asked: readonly Mount[], ...paths: readonly string[]): readonly string[] =>
    imageVolumes(asked, paths).map(({ target }) => target);
  assert.deepEqual(targets([], "/data", "/data/", "cache"), ["/data", "/cache"]);
  assert.deepEqual(targets([mount(Mount_Type.BIND, "/data/")], "/data", "/database"), ["/database"]);
  assert.deepEqual(targets([mount(Mount_Type.VOLUME, "/var/lib")], "/var/lib/db", "/var/library"), ["/var/library"]);
  // A bind mount lacks the image's files at that path, and a read-only volume cannot be written.
  assert.deepEqual(targets([mount(Mount_Type.BIND, "/app")], "/app/modules"), ["/app/modules"]);
  assert.deepEqual(targets([mount(Mount_Type.VOLUME, "/app", true)], "/app/tmp"), ["/app/tmp"]);
  assert.throws(
    () =>
      imageVolumes(
        [],
        Array.from({ length: 129 }, (_, index) => `/v${index}`),
      ),
    /129 volumes; the limit is 128/,
  );
});

/** Returns what the kernel is given for a volume with these options. */
async function mountOf(options: Readonly<Record<string, string>>): Promise<FileSystemMount | undefined> {
  const mounted: FileSystemMount[] = [];
  const tool = {
    mount: (what: FileSystemMount) => Promise.resolve(void mounted.push(what)),
    unmount: () => Promise.resolve(),
    unmountEverywhere: () => Promise.resolve(),
    fill: () => Promise.resolve(),
  };
  const content = new VolumeContent({ tool, clock: systemClock });
  const record = { name: "data", labels: {}, options, createdAtMs: 0, containerId: "" };
  await content.mount(record, "/volumes/data", AbortSignal.timeout(10_000));
  return mounted[0];
}

test("resolves the file server's name in the addr option or else in the device, and changes nothing else", async () => {
  const cases = [
    ["nfs", ":/export", "mountaddr=localhost,addr=localhost,nfsvers=3", "mountaddr=localhost,addr=127.0.0.1,nfsvers=3"],
    ["nfs4", "localhost:/export", "soft", "addr=127.0.0.1,soft"],
    ["nfs", ":/export", "addr=fd00::1", "addr=fd00::1"],
    ["nfs", ":/export", "soft", "soft"],
    ["cifs", "//localhost/share/sub dir", "username=a,password=b,,c", "addr=127.0.0.1,username=a,password=b,,c"],
    ["smb3", "\\\\localhost\\share", "", "addr=127.0.0.1"],
    ["cifs", "//nas/share", "guest,addr=localhost", "guest,addr=127.0.0.1"],
    ["cifs", "//nas/share", "ip=10.0.0.1", "addr=10.0.0.1"],
    ["tmpfs", "//localhost/share", "size=1m", "size=1m"],
  ] as const;
  for (const [type, device, o, data] of cases)
    assert.deepEqual(await mountOf({ type, device, o }), { type, device, flags: 0, data });
});

test("a server with both address families is mounted over IPv6 if the NFS protocol requires it", async (t) => {
  t.mock.method(dns, "lookup", (_name, { order }) => ({ address: order === "ipv6first" ? "fd00::1" : "192.0.2.1" }));
  syncBuiltinESMExports();
  t.after(() => {
    t.mock.restoreAll();
    syncBuiltinESMExports();
  });
  const dataOf = async (o: string) => (await mountOf({ type: "nfs", device: ":/export", o }))?.data;
  assert.equal(await dataOf("addr=nas,proto=tcp6"), "addr=fd00::1,proto=tcp6");
  assert.equal(await dataOf("addr=nas,proto=tcp"), "addr=192.0.2.1,proto=tcp");
});
