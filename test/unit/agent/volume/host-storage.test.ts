// What a node finds at a host path, and the checks before a task starts on one.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdir, mkdtemp, realpath, rm, symlink } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { checkHostPaths, hostStorageOf, parseHostMounts } from "../../../../agent/volume/host-storage.ts";
import { HostStorage } from "../../../../proto/gen/volumes.ts";

const { ABSENT, FILE_SERVER, LOCAL, SOCKET } = HostStorage;

async function directory(t: TestContext): Promise<string> {
  const dir = await realpath(await mkdtemp(join(tmpdir(), "paths-")));
  t.after(() => rm(dir, { recursive: true }));
  return dir;
}

test("a path is on a file server if the table of mounts says so, also behind a link", async (t) => {
  const dir = await directory(t);
  await mkdir(join(dir, "local"));
  await symlink("my nfs/db", join(dir, "link"));
  await symlink("loop", join(dir, "loop"));
  // None of these mount points exists, so any access below them would find the path absent.
  const mounts = parseHostMounts(
    [
      `30 1 0:9 / ${dir}/my\\040nfs rw shared:1 - nfs4 server:/export rw`,
      `31 30 8:1 / ${dir}/my\\040nfs/scratch rw - ext4 /dev/sdb rw`,
      `32 1 0:8 / ${dir}/auto rw - autofs systemd-1 rw`,
      `33 1 0:7 / ${dir}/gluster rw - fuse.glusterfs server:/gv0 rw`,
      `34 1 0:6 / ${dir}/pool rw - fuse.mergerfs disks rw`,
      "1 0 0:5 / / rw - nfs server:/roots/w1 rw",
    ].join("\n"),
  );
  const expected = {
    local: LOCAL,
    "local/none": ABSENT,
    "my nfs/db": FILE_SERVER,
    "my nfs2": ABSENT,
    "my nfs/scratch/db": LOCAL,
    "link/tables": FILE_SERVER,
    gluster: FILE_SERVER,
    "pool/db": LOCAL,
    "auto/db": undefined,
    loop: undefined,
  };
  for (const [path, storage] of Object.entries(expected))
    assert.equal(await hostStorageOf(join(dir, path), mounts), storage, path);
});

test("a socket is recognized whatever its name", async (t) => {
  const path = join(await directory(t), "agent");
  const server = createServer().listen(path);
  await once(server, "listening");
  t.after(() => server.close());
  assert.equal(await hostStorageOf(path, []), SOCKET);
});

test("a task does not start on a missing directory, or on the mount point of an absent file server", async (t) => {
  const dir = await directory(t);
  const none = (): Promise<[]> => Promise.resolve([]);
  await checkHostPaths({ requiredPaths: [dir], servedPaths: [] }, none);
  await assert.rejects(
    checkHostPaths({ requiredPaths: [`${dir}/db`], servedPaths: [] }, none),
    /db holds the task's data/,
  );
  await assert.rejects(checkHostPaths({ requiredPaths: [], servedPaths: [dir] }, none), /has not mounted there/);
  await checkHostPaths({ requiredPaths: [], servedPaths: [dir] }, () => Promise.resolve([{ dir, type: "cifs" }]));
});
