// A deployer's `volume rm` deletes several copies only on request.

import assert from "node:assert/strict";
import { test } from "node:test";
import { deployerVolumes } from "../../../../../deploy/daemon/access/volumes.ts";
import { RemoveVolumeRequest_Scope as Scope } from "../../../../../proto/gen/local.ts";
import { User } from "../../../../../proto/gen/users.ts";
import { ListClusterVolumesResponse, ListStackVolumesResponse } from "../../../../../proto/gen/volumes.ts";
import { normalizeUser } from "../../../../../proto/model/users/user.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";

/** Removes a volume whose copies have these statuses. Returns whether the managers were asked to. */
async function remove(scope: Scope | undefined, statuses: readonly string[]): Promise<boolean> {
  const name = "shop_data";
  const volumes = statuses.map((status, at) => ({ name, status, hostname: `w${at + 1}` }));
  let isRemoved = false;
  const control = {
    listStackVolumes: () => ReadableStream.from([ListStackVolumesResponse.fromPartial({ volumes: [{ name }] })]),
    listClusterVolumes: () => ReadableStream.from([ListClusterVolumesResponse.fromPartial({ volumes })]),
    removeStackVolume: () => (isRemoved = true),
  };
  await deployerVolumes(control as never, normalizeUser(User.create())).removeVolume({ name, scope }, LOCAL);
  return isRemoved;
}

test("a volume with several copies needs --cluster, except in Docker's API, which has no flag", async () => {
  const both = ["ok", "replica"];
  for (const scope of [undefined, Scope.ONLY_COPY])
    await assert.rejects(remove(scope, both), /has copies on w1, w2: "tsswarm volume rm --cluster shop_data"/);
  await assert.rejects(remove(Scope.THIS_NODE, both), /use --cluster/);
  assert.equal(await remove(Scope.DOCKER_API, both), true);
  assert.equal(await remove(Scope.ONLY_COPY, ["ok", "missing"]), true);
});
