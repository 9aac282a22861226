// Tests that the volume commands succeed only if all of their work happened, and what `volume ls` lists by default.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { notFound, preconditionError, unavailable } from "../../../../../proto/base/errors.ts";
import { BackupProgress, StartBackupResponse } from "../../../../../proto/gen/backup-control.ts";
import { InfoResponse, ListVolumesResponse, VersionResponse } from "../../../../../proto/gen/local.ts";
import { ListClusterVolumesResponse } from "../../../../../proto/gen/volumes.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";

const copiesOn =
  (...hosts: readonly string[]) =>
  (): Readable =>
    Readable.from([
      ListClusterVolumesResponse.fromPartial({ volumes: hosts.map((hostname) => ({ name: "data", hostname })) }),
    ]);

test("a state backup that lacks an image is stored, and exits with 1", async () => {
  const state = { runs: 1, snapshotId: "0123456789", destinationName: "disk", missingImages: [{ name: "app:1" }] };
  const control = {
    startBackup: () => Promise.resolve(StartBackupResponse.fromPartial({ started: true, state: { runs: 1 } })),
    watchBackup: () => Readable.from([BackupProgress.fromPartial({ state })]),
  };
  const { code, err, out } = await runCommand(["volume", "backup", "--cluster-state", "-q"], { control });
  assert.deepEqual([code, out], [1, "01234567\n"]);
  assert.match(err, /backup 01234567 is stored in disk, but the backup lacks images that services need \(app:1\)/);
});

test("volume rm --cluster fails, even with --force, while any node has a copy", async () => {
  for (const outcome of [undefined, notFound("no such volume"), preconditionError("node w2 is down")]) {
    const removeStackVolume = () => (outcome === undefined ? Promise.resolve({ id: "data" }) : Promise.reject(outcome));
    const control = { removeStackVolume, listClusterVolumes: copiesOn("w1", "w2") };
    const { code, err, out } = await runCommand(["volume", "rm", "--cluster", "-f", "data"], { control });
    assert.deepEqual([code, out], [1, ""]);
    assert.match(err, /volume data is still on w1, w2/);
  }
});

test("volume rm does not leave the choice of copies to a 0.4.0 daemon", async () => {
  const removed: string[] = [];
  const local = {
    version: () => Promise.resolve(VersionResponse.fromPartial({ version: "0.4.0" })),
    removeVolume: ({ name }: { readonly name: string }) => {
      removed.push(name);
      return Promise.resolve({});
    },
  };
  const { code, err } = await runCommand(["volume", "rm", "-f", "data"], { local });
  assert.match(err, /the daemon runs 0\.4\.0.*--cluster.*--local/);
  assert.deepEqual([code, removed], [1, []]);
  assert.equal((await runCommand(["volume", "rm", "--local", "data"], { local })).code, 0);
  assert.deepEqual(removed, ["data"]);
});

test("the table of volume ls shows the cluster on a manager, and scripts get the node's volumes", async () => {
  const list = async (flags: readonly string[], { isManager = true, listClusterVolumes = copiesOn("w1") } = {}) => {
    const local = {
      info: () => Promise.resolve(InfoResponse.fromPartial({ isManager, description: { hostname: "m1" } })),
      listVolumes: () =>
        Readable.from([ListVolumesResponse.fromPartial({ volumes: [{ name: "own", driver: "local" }] })]),
    };
    const { err, out } = await runCommand(["volume", "ls", ...flags], { local, control: { listClusterVolumes } });
    return out + err;
  };
  assert.match(await list([]), /^VOLUME NAME +NODE .*\ndata +w1 .*\nown +m1 /);
  for (const flags of [["-q"], ["--format", "{{.Name}}"]]) assert.equal(await list(flags), "own\n");
  for (const table of [await list(["--local"]), await list([], { isManager: false })])
    assert.match(table, /^DRIVER +VOLUME NAME\nlocal +own\n$/);
  const listClusterVolumes = (): never => {
    throw unavailable("no leader");
  };
  assert.match(await list([], { listClusterVolumes }), /own\nWARNING: only this node's volumes are listed: no leader/);
});
