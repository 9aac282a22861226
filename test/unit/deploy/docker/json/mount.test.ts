// Mounts in Docker's JSON. The expected values are what dockerd 28.5 returns.

import assert from "node:assert/strict";
import { test } from "node:test";
import { parseMount } from "../../../../../deploy/cli/service/flags/parse-mount.ts";
import { readMounts } from "../../../../../deploy/docker/json/container/read-mounts.ts";
import { Fields } from "../../../../../deploy/docker/json/fields.ts";
import { mountJson, readMount, requestedMountJson } from "../../../../../deploy/docker/json/mount.ts";
import { apiSpecJson } from "../../../../../deploy/docker/json/swarm/api-spec.ts";
import { readServiceSpec } from "../../../../../deploy/docker/json/swarm/read-service.ts";
import { type Mount, ServiceSpec } from "../../../../../proto/gen/specs.ts";
import { normalizeServiceSpec } from "../../../../../proto/model/objects.ts";

test("a container's mount reads back as it was sent", () => {
  const bind = { Type: "bind", Source: "/tmp", Target: "/a/" };
  const volume = { Type: "volume", Source: "vv", Target: "/a" };
  for (const sent of [
    { ...bind, Consistency: "cached", BindOptions: {} },
    {
      ...bind,
      ReadOnly: true,
      BindOptions: { Propagation: "rprivate", CreateMountpoint: true, ReadOnlyNonRecursive: true },
    },
    { ...bind, BindOptions: { ReadOnlyForceRecursive: true } },
    volume,
    { ...volume, VolumeOptions: {} },
    { ...volume, VolumeOptions: { Subpath: "x", DriverConfig: {} } },
    { Type: "tmpfs", Target: "/a", TmpfsOptions: { Mode: 493, Options: [["exec"]] } },
    { Type: "image", Source: "busybox:1", Target: "/a", ImageOptions: { Subpath: "bin" } },
  ])
    assert.deepEqual(requestedMountJson(Fields.of(sent)), sent);
});

test("--mount and Docker's JSON describe the same mounts", () => {
  for (const [flag, json] of Object.entries({
    "type=image,src=web:1,dst=/a": { Type: "image", Source: "web:1" },
    "type=image,src=web:1,dst=/a,image-subpath=www": {
      Type: "image",
      Source: "web:1",
      ImageOptions: { Subpath: "www" },
    },
    "type=tmpfs,dst=/a,tmpfs-opt=exec,tmpfs-opt=uid=5": {
      Type: "tmpfs",
      TmpfsOptions: { Options: [["exec"], ["uid", "5"]] },
    },
    "type=bind,src=/b,dst=/a,consistency=cached,bind-recursive=writable": {
      Type: "bind",
      Source: "/b",
      BindOptions: { ReadOnlyNonRecursive: true },
    },
  })) {
    assert.deepEqual(mountJson(parseMount(flag)), { ...json, Target: "/a" });
    assert.deepEqual(readMount(Fields.of({ ...json, Target: "/a" })), parseMount(flag));
  }
  assert.throws(() => parseMount("type=image,dst=/a"), /an image mount requires a source/);
  assert.throws(() => parseMount("src=v,dst=/a,image-subpath=www"), /cannot mix 'image-\*' options/);
  assert.throws(() => parseMount("type=bind,src=/b,dst=/a,bind-recursive=writeable"), /must be one of enabled/);
});

test("a service's image mounts and tmpfs options survive being read and sent back", () => {
  const flags = ["type=image,src=web:1,dst=/a,image-subpath=www", "type=tmpfs,dst=/b,tmpfs-opt=exec"];
  const mounts: readonly Mount[] = flags.map(parseMount);
  const spec = normalizeServiceSpec(ServiceSpec.create({ task: { container: { image: "web:1", mounts } } }));
  assert.deepEqual(readServiceSpec(Fields.of(apiSpecJson(spec))).task.container.mounts, mounts);
});

test("a container's image mount needs a source, and a subpath within the image", () => {
  const read = (mount: object) => () =>
    readMounts(Fields.of({ HostConfig: { Mounts: [{ Type: "image", Target: "/a", ...mount }] } }));
  assert.throws(read({}), /field Source must not be empty/);
  assert.throws(read({ Source: "web", ImageOptions: { Subpath: "../x" } }), /subpath must be a relative path/);
});
