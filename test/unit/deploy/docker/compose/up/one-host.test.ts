// Services that expect to share a host are rejected if the cluster could place them apart.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Notes, Obstacles } from "../../../../../../deploy/docker/compose/notes.ts";
import { checkOneHost, hostGroups } from "../../../../../../deploy/docker/compose/up/one-host.ts";
import { withSidecars } from "../../../../../../deploy/docker/compose/up/sidecars.ts";
import { StackCluster } from "../../../../../support/clusters/stack-cluster.ts";
import { projectOf } from "../support/project.ts";

const PINNED = "deploy: { placement: { constraints: [node.id==n1] } }";
const ANYWHERE = "deploy: { placement: { constraints: [node.id!=n1] } }";
const NODES = new StackCluster().fake.view.nodes.all();

function lossesOf(services: readonly string[], nodes = NODES): string {
  const text = services.map((keys, index) => `s${index}: { image: nginx, ${keys} }`).join(", ");
  const project = projectOf(`services: { ${text} }`, { isUp: true });
  const scope = { ...project, stack: "shop", notes: new Notes(), obstacles: new Obstacles(), allowed: [] };
  for (const group of hostGroups(withSidecars(scope))) checkOneHost(group, nodes, scope);
  return project.reading.losses.lines().join("\n");
}

for (const [first, second, problem] of [
  ['volumes: ["/srv/media/tv:/tv"]', 'volumes: ["/srv/media:/media:ro"]', "its own /srv/media/tv"],
  ['volumes: ["/var/run/docker.sock:/var/run/docker.sock:ro"]', "init: true", "docker.sock lists only"],
  ["network_mode: host", 'ports: ["127.0.0.1:5432:5432"]', "through 127.0.0.1"],
] as const)
  test(`up rejects ${first}, unless the services run together`, () => {
    const apart = new RegExp(`services s0, s1 may run on different nodes, .*${problem}`);
    assert.match(lossesOf([first, second]), apart);
    assert.match(lossesOf([`${first}, ${ANYWHERE}`, `${second}, ${ANYWHERE}`]), apart);
    assert.equal(lossesOf([first, second], NODES.slice(0, 1)), "");
    assert.equal(lossesOf([`${first}, ${PINNED}`, `${second}, ${PINNED}`]), "");
    assert.equal(lossesOf([first, `${second}, volumes_from: [s0]`]), "");
    assert.equal(lossesOf([`${first}, deploy: { mode: global }`, second]), "");
  });

test("separate, read-only and system paths need no common node", () => {
  const common = '"/etc/localtime:/etc/localtime", "/srv/ca:/ca:ro"';
  assert.equal(lossesOf([`volumes: ["/srv/a:/a", ${common}]`, `volumes: ["/srv/ab:/a", ${common}]`]), "");
});
