// Tests that scaling puts several writers on a single replica's shared storage only if its mount allows them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { HostStorage, VolumeCopy } from "../../../../../proto/gen/volumes.ts";
import { withMeta } from "../../../../../proto/model/service/stack.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { shop } from "../../../deploy/docker/compose/support/project.ts";

const NFS = "src=data,dst=/data,volume-opt=type=nfs,volume-opt=device=:/export";
const PATH = "type=bind,src=/srv,dst=/data";
const REFUSED = /would all write to the shared storage at \/data/;

async function created(flags: string) {
  const cluster = new StackCluster();
  /** Returns the error, or "". */
  const run = async (line: string): Promise<string> => {
    const setup = { control: cluster.client, env: { DOCKER_CONFIG: "/nowhere" } };
    const { code, err } = await runCommand(["service", ...line.split(" ")], setup);
    cluster.fake.settle();
    return code === 0 ? "" : err;
  };
  assert.equal(await run(`create -d --no-resolve-image --name db ${flags} db:1`), "");
  return { fake: cluster.fake, run };
}

for (const mount of [NFS, `${PATH},shared-storage`])
  test(`a single replica scales only after the command that the error names: ${mount}`, async () => {
    const { run } = await created(`--mount ${mount}`);
    assert.match(await run("scale -d db=3"), REFUSED);
    assert.equal(await run("scale -d db=0"), "");
    const [, fix = ""] = /"tsswarm service (.*)"/.exec(await run("scale -d db=3")) ?? [];
    assert.equal(await run(fix.replace("update", "update -d")), "");
    assert.equal(await run("scale -d db=3"), "");
  });

test("a path that a node finds on a file server counts, and a socket does not", async () => {
  for (const hostStorage of [HostStorage.FILE_SERVER, HostStorage.SOCKET]) {
    const { fake, run } = await created(`--mount ${PATH}`);
    const [copy = withMeta(VolumeCopy.create())] = fake.view.volumes.byName("/srv");
    fake.commit((tx) => tx.volumes.update({ ...copy, homeOf: [], shared: true, hostStorage }));
    assert.equal(REFUSED.test(await run("scale -d db=3")), hostStorage === HostStorage.FILE_SERVER);
  }
});

test("readers, a volume per slot, and a service that began with several replicas scale freely", async () => {
  const perSlot = NFS.replace("src=data", "src=data{{.Task.Slot}}");
  for (const flags of [`${NFS},ro`, perSlot, `${NFS} --replicas 2`, `${NFS} --replicas 0`]) {
    const { run } = await created(`--mount ${flags}`);
    for (const count of [3, 1, 0, 3]) assert.equal(await run(`scale -d db=${count}`), "", flags);
  }
});

test("a stack file declares several writers with shared_volumes", async () => {
  const cluster = new StackCluster();
  const file = (replicas: number, more = ""): ReturnType<typeof shop>["spec"] =>
    shop(
      `services: {web: {image: "web:1", volumes: ["/srv:/data"], deploy: {replicas: ${replicas}}, x-tsswarm: {shared_storage: /data${more}}}}`,
    ).spec;
  await cluster.deploy(file(1));
  await assert.rejects(cluster.send(file(3)), /list \/data under x-tsswarm.shared_volumes/);
  await cluster.deploy(file(3, ", shared_volumes: /data"));
  assert.equal(cluster.fake.running(cluster.service("shop_web").id).length, 3);
});
