// The owner and mode of a stack's secret, from its source file through the managers to the node.

import assert from "node:assert/strict";
import { chmodSync, chownSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { after, test } from "node:test";
import { withPrivateAccess } from "../../../../agent/task/secrets/private-files.ts";
import { diskFiles } from "../../../../deploy/client/operations/stack/load.ts";
import { fileReferences } from "../../../../deploy/docker/compose/stack/files.ts";
import type { StackScope } from "../../../../deploy/docker/compose/stack/scope.ts";
import type { FileUse } from "../../../../deploy/docker/compose/types.ts";
import { withFileVersions } from "../../../../manager/mechanisms/secret-store/references.ts";
import type { ReadTx } from "../../../../manager/persistence/store/tx.ts";
import { ContainerSpec, type FileReference, ServiceSpec } from "../../../../proto/gen/specs.ts";
import { normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { sameButPlacement } from "../../../../proto/model/task/version.ts";

const dir = mkdtempSync(`${tmpdir()}/tsswarm-private-`);
after(() => rmSync(dir, { recursive: true }));
mkdirSync(`${dir}/etc`);
writeFileSync(`${dir}/etc/passwd`, "root:x:0:0::/:\napp:x:70:71::/:\n");
writeFileSync(`${dir}/etc/group`, "web:x:33:\n");

/** For a source file that belongs to `uid` and group 1001. */
function referenceTo(mode: number, use: FileUse = {}, uid = 1000): FileReference {
  const file = `${dir}/key`;
  writeFileSync(file, "");
  chmodSync(file, mode);
  const files = { permissions: (path: string) => ({ mode: diskFiles().permissions?.(path)?.mode, uid, gid: 1001 }) };
  const scope = { model: { secrets: { key: { file, name: "key" } } }, reading: { files } } as unknown as StackScope;
  return fileReferences("secret", { secrets: [{ source: "key", ...use }] }, scope)[0] ?? assert.fail("no reference");
}

async function written(
  reference: FileReference,
  container: Partial<ContainerSpec> = {},
  User = "",
  volumes: readonly string[] = [],
): Promise<string> {
  const { access, gid, mode = 0, uid } = reference;
  const file = { path: "/run/secrets/key", uid: Number(uid), gid: Number(gid), mode, access, data: Buffer.alloc(0) };
  const image = {
    config: { config: { User, Volumes: Object.fromEntries(volumes.map((path) => [path, {}])) } },
    layers: [dir],
  };
  const result = await withPrivateAccess(file, ContainerSpec.create(container), image);
  return `${result.uid}:${result.gid} ${result.mode.toString(8)}`;
}

test("a private file belongs to the service's user, however that is specified", async () => {
  assert.equal(await written(referenceTo(0o600), { user: "5:6" }), "5:6 600");
  assert.equal(await written(referenceTo(0o640), { user: "app:web" }), "70:33 600");
  assert.equal(await written(referenceTo(0o400), {}, "app"), "70:71 400");
  assert.equal(await written(referenceTo(0o644, { mode: 0o400 }), { user: "70" }), "70:71 400");
  assert.equal(await written(referenceTo(0o644), { user: "app" }), "0:0 444");
  assert.equal(await written(referenceTo(0o600), { user: "unknown" }), "0:0 444");
});

test("a container that starts as root can still switch to the user that reads the file", async () => {
  const env = ["MYSQL_PASSWORD_FILE=/run/secrets/key"];
  assert.equal(await written(referenceTo(0o600)), "1000:1001 600");
  assert.equal(await written(referenceTo(0o600), { capabilityDrop: ["ALL"] }), "0:0 600");
  assert.equal(await written(referenceTo(0o600), { env }), "0:0 444");
  assert.equal(await written(referenceTo(0o600), { env, user: "app" }), "70:71 600");
  assert.equal(await written(referenceTo(0o600, { uid: "999", gid: "9" }), { env }), "999:9 640");
});

test(
  "a file that a variable names is private if the image's volumes show who reads it",
  { skip: process.getuid?.() !== 0 },
  async () => {
    for (const [path, uid] of Object.entries({ "var/db": 70, "var/log": 70, "var/www": 33, "var/tmp": 0 })) {
      mkdirSync(`${dir}/${path}`, { recursive: true });
      chownSync(`${dir}/${path}`, uid, 0);
    }
    symlinkSync(`${dir}/var`, `${dir}/link`);
    const env = ["MONGO_INITDB_ROOT_PASSWORD_FILE=/run/secrets/key"];
    const of = (sourceUid: number, ...volumes: readonly string[]): Promise<string> =>
      written(referenceTo(0o600, {}, sourceUid), { env }, "", volumes);
    assert.equal(await of(0, "/var/db", "/var/log/", "/var/tmp", "/missing"), "70:71 600");
    assert.equal(await of(70, "/var/db"), "70:71 600");
    assert.equal(await of(1000, "/var/db"), "1000:71 640", "as with Compose, the source's owner can read it too");
    for (const volumes of [["/var/tmp"], ["/var/db", "/var/www"], ["/link/db"]])
      assert.equal(await of(0, ...volumes), "0:0 444");
  },
);

test("an explicit owner, group or mode applies", async () => {
  assert.equal(await written(referenceTo(0o600, { mode: 0o444 }), { user: "app" }), "0:0 444");
  assert.equal(await written(referenceTo(0o600, { mode: 0o400 })), "0:0 400");
  assert.equal(await written(referenceTo(0o600, { uid: "0", gid: "0", mode: 0o400 }), { user: "app" }), "0:0 400");
  assert.equal(await written(referenceTo(0o600, { gid: "71", mode: 0o440 }), { user: "app" }), "0:71 440");
  assert.equal(await written(referenceTo(0o600, { uid: "5" }), { user: "app" }), "5:0 444");
});

const byName = (name: string) => [{ id: name, current: 1, spec: { name } }];
const view = { secrets: { byName }, fileVersions: { get: () => ({}) } } as unknown as ReadTx;
const specOf = (reference: FileReference) =>
  normalizeServiceSpec(ServiceSpec.create({ task: { container: { secrets: [reference] } } }));

test("a deploy replaces tasks only if the mode changed, and leaves the files of 0.4.0 as they are", () => {
  const replaces = (from: FileReference, to: FileReference): boolean => {
    const before = withFileVersions(view, specOf(from));
    return !sameButPlacement(before.task, withFileVersions(view, specOf(to), before).task);
  };
  const [open, closed] = [referenceTo(0o644), referenceTo(0o600)];
  const bare = { ...closed, access: undefined };
  assert.ok(replaces(open, closed));
  assert.ok(!replaces(closed, referenceTo(0o600, {}, 501)));
  assert.ok(!replaces(closed, bare));
  assert.ok(!replaces(bare, closed));
  assert.ok(replaces(bare, referenceTo(0o600, { mode: 0o400 })));
});

test("a rotation to a secret with another name keeps the file's owner and mode", () => {
  const rotated = (from: FileReference, to: FileReference): FileReference["access"] =>
    withFileVersions(view, specOf({ ...to, name: "key2" }), withFileVersions(view, specOf(from))).task.container
      .secrets[0]?.access;
  const closed = referenceTo(0o600);
  const bare = { ...closed, access: undefined };
  assert.equal(rotated(closed, bare)?.privateMode, 0o600, "service update and Docker's API send no access");
  assert.equal(rotated(bare, closed), undefined, "a service of 0.4.0 may need a file that everyone can read");
});
