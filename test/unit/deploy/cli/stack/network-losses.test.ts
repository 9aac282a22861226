// Settings that the cluster's networks do not allow fail a deploy until `--ignore` names them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BoundProject } from "./support/bound-project.ts";

const withNetwork = (network: object): string => `networks: ${JSON.stringify({ default: network })}\n`;
const subnet = (config: object): object => ({ ipam: { config: [config] } });

for (const command of ["stackDeploy", "tryUp"] as const)
  test(`${command} rejects other settings for an existing network, and changes nothing`, async (t) => {
    const project = new BoundProject(t, { web: {} });
    await project[command]();
    const changed = { attachable: true, ...subnet({ subnet: "10.77.5.0/24" }) };
    project.edit({ web: { image: "web:2" } }, withNetwork(changed));
    for (const flags of [[], ["--plan"]]) {
      const { code, err } = await project[command](...flags);
      assert.equal(code, 1);
      assert.match(err, /network shop_default: it exists and differs in ipam; .* add --ignore networks$/m);
    }
    const image = (): string => project.cluster.service("shop_web").spec.task.container.image;
    assert.equal(image(), "web:1");
    const { code, err } = await project[command]("--ignore=networks");
    assert.deepEqual([code, image()], [0, "web:2"], err);
    assert.match((await project.deployed()).err, /--ignore networks/);
  });

test("labels, and a subnet that the network has, need no flag", async (t) => {
  const project = new BoundProject(t, {});
  project.edit({ web: {} }, withNetwork(subnet({ subnet: "10.77.5.0/24", gateway: "10.77.5.1" })));
  await project.stackDeploy();
  for (const network of [subnet({ subnet: "10.77.5.0/24" }), { labels: { team: "a" } }]) {
    project.edit({ web: {} }, withNetwork(network));
    const { code, err } = await project.stackDeploy();
    assert.equal(code, 0, err);
  }
});

test("a port that cannot be published is rejected, or dropped with --ignore ports", async (t) => {
  const project = new BoundProject(t, {});
  const ports = [{ target: 80, published: 81, mode: "host" }, "8080:80"];
  project.edit({ web: { ports } }, withNetwork({ internal: true }));
  assert.match((await project.stackDeploy()).err, /port 80 in mode host is not published.* add --ignore ports$/m);
  assert.deepEqual(project.cluster.fake.view.deployments.all(), []);
  for (let again = 0; again < 2; again += 1) assert.equal((await project.stackDeploy("--ignore=ports")).code, 0);
  const { spec, specVersion } = project.cluster.service("shop_web");
  assert.deepEqual([spec.endpoint.ports.map(({ publishedPort }) => publishedPort), specVersion], [[8_080], 1]);
});
