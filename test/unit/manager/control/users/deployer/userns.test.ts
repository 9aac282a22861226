// A deployer with --require-userns, and a service that was deployed before the requirement.

import assert from "node:assert/strict";
import { test } from "node:test";
import { FileKind } from "../../../../../../proto/gen/files.ts";
import { Cluster } from "../../../../../../proto/gen/objects.ts";
import { normalizeCluster } from "../../../../../../proto/model/objects.ts";
import { DeploymentState } from "../../../../../../proto/model/service/stack.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { shop } from "../../../../deploy/docker/compose/support/project.ts";
import { Bench, assertDenied, replicas, service } from "./support/bench.ts";

const STACK = `
services:
  web: { image: web:1, secrets: [password] }
secrets: { password: { file: ./password } }
`;

async function open(): Promise<Bench> {
  const bench = await Bench.open();
  bench.fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1", needsLevel: 3 }))));
  for (const id of ["n1", "n2", "n3"])
    bench.fake.changeNode(id, (node) => ({
      ...node,
      description: { ...node.description, engineVersion: "0.3.0", userNamespaces: true },
    }));
  return bench;
}

const modeIn = (bench: Bench): string => bench.service("shop_web").spec.task.container.usernsMode;

test("scaling up and a forced update add the user namespace with a warning, and scaling down does not", async () => {
  for (const [spec, mode] of [
    [service({}, {}, replicas(1)), ""],
    [service({}, {}, replicas(3)), "private"],
    [service({}, { forceUpdate: 1 }, replicas(2)), "private"],
  ] as const) {
    const bench = await open();
    await bench.createAsAdmin(service({}, {}, replicas(2)));
    bench.limit({ requireUserns: true });
    const { warnings } = await bench.update(spec);
    assert.equal(modeIn(bench), mode);
    assert.equal(/tasks are replaced with --userns private/.test(warnings.join()), mode !== "");
  }
});

test("a secret gets new content only together with or after the user namespace", async () => {
  const bench = await open();
  const deploy = async (password: string): Promise<void> => {
    await bench.submit(shop({ "compose.yml": STACK, password }).spec);
    assert.equal(bench.finish().state, DeploymentState.COMPLETE);
  };
  const set = () => bench.ci.setFile({ kind: FileKind.SECRET, ref: "shop_password", data: Buffer.from("3") }, LOCAL);
  await deploy("1");
  bench.limit({ requireUserns: true });
  await assertDenied(set(), /used by service shop_web: it has no user namespace/);
  await deploy("2");
  assert.equal(modeIn(bench), "private");
  await set();
});

test("an update from a client that does not know the mode keeps it", async () => {
  const bench = await open();
  await bench.createAsAdmin(service({ usernsMode: "private" }));
  await bench.update(service({ image: "web:2" }), {}, bench.control);
  assert.equal(modeIn(bench), "private");
  await bench.update(service({ image: "web:2" }), { knowsUserns: true }, bench.control);
  assert.equal(modeIn(bench), "");
});

test("an admin's deploy of the same file keeps the user namespace only while a deployer requires it", async () => {
  const bench = await open();
  const { spec } = shop({ "compose.yml": STACK, password: "1" });
  bench.limit({ requireUserns: true });
  await bench.submit(spec);
  bench.finish();
  const { specVersion } = bench.service("shop_web");
  await bench.deploy(spec);
  assert.deepEqual([modeIn(bench), bench.service("shop_web").specVersion], ["private", specVersion]);
  bench.limit({ requireUserns: false });
  const dataChanges = "service shop_web loses its user namespace, unless the file has userns_mode: private";
  await assert.rejects(bench.deploy(spec), new RegExp(dataChanges));
  await bench.deploy(spec, { dataChanges });
  assert.equal(modeIn(bench), "");
});

test("the host's network is denied with the flag that ends the requirement", async () => {
  const bench = await open();
  const spec = service({}, { networks: [{ target: "host" }] });
  bench.allow("network=host");
  bench.limit({ requireUserns: true });
  await assertDenied(bench.create(spec), /user update --require-userns=false --allow-add network=host ci/);
  bench.limit({ requireUserns: false });
  await bench.create(spec);
});

test("a deploy adds the user namespace to the services that it changes, and leaves the others running", async () => {
  const bench = await open();
  const stack = (tag: number) =>
    shop({ "compose.yml": STACK.replace("services:", `services:\n  api: { image: "api:${tag}" }`), password: "1" })
      .spec;
  await bench.deploy(stack(1));
  const before = bench.running()["shop_web"];
  bench.limit({ requireUserns: true });
  const { warnings } = await bench.submit(stack(2));
  assert.equal(bench.finish().state, DeploymentState.COMPLETE);
  assert.deepEqual([modeIn(bench), bench.running()["shop_web"]], ["", before]);
  assert.equal(bench.service("shop_api").spec.task.container.usernsMode, "private");
  assert.deepEqual(
    warnings.map((text) => /^service \w+(?=.*--userns private)/.exec(text)?.[0]),
    ["service shop_api"],
  );
});
