// What a node finds at a host path, and the checks before a task starts on one.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdir, mkdtemp, realpath, rm, symlink } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { parseHostMounts } from "../../../../agent/volume/host-mounts.ts";
import {
  checkHostPaths,
  examineHostPath,
  hostStorageOf,
  isEmptyDirectory,
} from "../../../../agent/volume/host-storage.ts";
import { isHiddenFromHost } from "../../../../agent/volume/plugins/propagation.ts";
import { isSameExport } from "../../../../manager/mechanisms/volumes/host-paths/exports.ts";
import { type FileExport, HostStorage } from "../../../../proto/gen/volumes.ts";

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
  await checkHostPaths({ pathMounts: [], requiredPaths: [dir], servedPaths: [] }, none);
  await assert.rejects(
    checkHostPaths({ pathMounts: [], requiredPaths: [`${dir}/db`], servedPaths: [] }, none),
    /db holds the task's data/,
  );
  await assert.rejects(
    checkHostPaths({ pathMounts: [], requiredPaths: [], servedPaths: [dir] }, none),
    /has not mounted there/,
  );
  const mounts = parseHostMounts(`30 1 0:9 / ${dir} rw - cifs //nas/db rw`);
  await checkHostPaths({ pathMounts: [], requiredPaths: [], servedPaths: [dir] }, () => Promise.resolve(mounts));
});

test("a task does not start beneath the mount point that had its path", async (t) => {
  const dir = await directory(t);
  await mkdir(join(dir, "disk"));
  await symlink("disk/absent", join(dir, "link"));
  const [outer, disk] = [`30 1 8:1 / ${dir} rw - ext4 /dev/sda rw`, `31 30 8:2 / ${dir}/disk rw - ext4 /dev/sdb rw`];
  for (const name of ["disk", "disk/absent/deep", "link"]) {
    const pathMounts = [{ path: join(dir, name), mountPoint: join(dir, "disk"), unmounted: false }];
    const check = (...lines: string[]): Promise<void> =>
      checkHostPaths({ pathMounts, requiredPaths: [], servedPaths: [] }, () =>
        Promise.resolve(parseHostMounts(lines.join("\n"))),
      );
    await check(outer, disk);
    for (const lines of [[outer], []]) await assert.rejects(check(...lines), /disk, which is not mounted on this node/);
  }
});

test("the parents of mounts, not their order, say which are hidden", async () => {
  const mounts = parseHostMounts(
    [
      "1 1 8:1 / / rw - ext4 /dev/sda1 rw",
      "20 40 0:9 / /moved rw - nfs4 nas:/export rw",
      "21 1 8:2 / /covered rw - fuse.mergerfs disks rw",
      "40 1 0:8 / /moved rw - autofs systemd-1 rw,fd=29,direct",
      "41 1 0:7 / /covered/db rw - nfs4 nas:/db rw",
    ].join("\n"),
  );
  assert.equal(await hostStorageOf("/moved/db", mounts), FILE_SERVER);
  assert.equal(await hostStorageOf("/covered/db", mounts), LOCAL);
});

test("nodes agree on an export that they name differently, and tell other exports apart", async () => {
  // Each row is the root of a mount at /srv, and the fields after the separator. Rows of one group show the same files.
  const groups = [
    [
      ["/", "nfs4 nas:/export/a rw,vers=4.2,clientaddr=10.0.0.1,local_lock=none,addr=10.0.0.9"],
      ["/", "nfs 10.0.0.9:/export/a/ rw,vers=3,mountaddr=10.0.0.9,addr=10.0.0.9"],
      ["/a", "nfs4 NAS.example:/export rw,addr=10.0.0.9"],
    ],
    [["/", "nfs4 nas:/export/b rw,addr=10.0.0.9"]],
    [["/", "nfs4 other:/export/a rw,clientaddr=10.0.0.1,addr=10.0.0.8"]],
    [
      ["/", "nfs4 efs.example:/ rw,addr=10.1.0.5"],
      ["/", "nfs4 efs.example:/ rw,addr=10.2.0.5"],
    ],
    [
      ["/", "nfs4 [fd00::9]:/six rw,addr=fd00::9"],
      ["/", "nfs4 nas:/six rw,addr=fd00::9"],
    ],
    [
      ["/", "cifs //nas/My\\040Files rw,vers=3.1.1,addr=10.0.0.9"],
      ["/", "smb3 \\134\\13410.0.0.9\\134my\\040files rw,addr=10.0.0.9"],
    ],
    [["/", "cifs //nas/other rw,addr=10.0.0.9"]],
    [
      ["/", "ceph 10.0.0.1:6789,10.0.0.2:6789:/apps rw,name=w1,mds_namespace=fast"],
      ["/", "ceph w2@5f0c7a52-1111-2222-3333-444455556666.fast=/apps rw,mon_addr=10.0.0.2:6789"],
    ],
    [["/", "ceph 10.0.0.1:6789:/apps rw,mds_namespace=slow"]],
    [
      ["/", "fuse.glusterfs localhost:/gv0 rw,allow_other"],
      ["/", "fuse.glusterfs w2:gv0 rw,allow_other"],
    ],
    [["/", "fuse.glusterfs localhost:/gv1 rw,allow_other"]],
    [
      ["/", "ocfs2 /dev/sdb rw"],
      ["/", "ocfs2 /dev/mapper/mpatha rw"],
    ],
  ];
  const found: { group: number; rest: string | undefined; fileExport: FileExport | undefined }[] = [];
  for (const [group, rows] of groups.entries())
    for (const [root, rest] of rows) {
      const mounts = parseHostMounts(`30 1 0:9 ${root} /srv rw,relatime shared:5 master:2 - ${rest}\n`);
      found.push({ group, rest, fileExport: (await examineHostPath("/srv/db", mounts))?.fileExport });
    }
  for (const a of found)
    for (const b of found)
      assert.equal(isSameExport(a.fileExport, b.fileExport), a.group === b.group, `${a.rest} and ${b.rest}`);
});

test("a plugin's mount must reach the host under the same path, but a plain directory needs no mount", async (t) => {
  const dir = await directory(t);
  await mkdir(join(dir, "base"));
  await symlink("base", join(dir, "link"));
  const isHidden = (path: string, own: readonly string[], host: readonly string[] = []): Promise<boolean> =>
    isHiddenFromHost(path, {
      plugin: parseHostMounts(["50 49 0:50 / / rw - overlay overlay rw", ...own].join("\n")),
      host: parseHostMounts(["1 0 8:1 / / rw - ext4 /dev/sda1 rw", ...host].join("\n")),
    });
  const bind = (at: string): string => `51 50 8:1 ${dir}/base ${at} rw - ext4 /dev/sda1 rw`;
  const fuse = (parent: number, at: string): string => `52 ${parent} 0:60 / ${at}/v rw - fuse.rclone :s3:b rw`;
  const [base, link] = [`${dir}/base`, `${dir}/link`];
  assert.equal(await isHidden(`${base}/v`, [bind(base), fuse(51, base)]), true);
  assert.equal(await isHidden(`${base}/v`, [bind(base), fuse(51, base)], [fuse(1, base)]), false);
  assert.equal(await isHidden(`${link}/v`, [bind(link), fuse(51, link)], [fuse(1, base)]), false);
  assert.equal(await isHidden("/mnt/v", [bind("/mnt"), fuse(51, "/mnt")], [fuse(1, base)]), true);
  assert.equal(await isHidden(`${base}/v`, [bind(base)]), false);
  assert.equal(await isHidden(`${base}/v`, []), false);
});

test("only a local directory without entries counts as empty", async (t) => {
  const dir = await directory(t);
  for (const name of ["empty", "full/inner", "nfs/disk"]) await mkdir(join(dir, name), { recursive: true });
  await symlink("empty", join(dir, "link"));
  const mounts = parseHostMounts(
    `30 1 0:9 / ${dir}/nfs rw - nfs4 server:/export rw\n31 30 8:1 / ${dir}/nfs/disk rw - ext4 /dev/sdb rw`,
  );
  const expected = { empty: true, link: true, full: false, none: false, "nfs/disk": false };
  for (const [name, isEmpty] of Object.entries(expected))
    assert.equal(await isEmptyDirectory(join(dir, name), mounts), isEmpty, name);
});
