// Tests that one `up` reports the obstacles of all stages with their lines, and changes nothing.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { admitImages } from "../../../../../manager/control/deployer/images.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { PLANNED_DIGEST } from "../../../../../proto/model/image/project-files.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../../../proto/rpc/stack-messages.ts";
import { LOCAL, clientOf } from "../../../../support/clusters/network-control.ts";
import { Bench, assertDenied, service } from "../../../manager/control/users/deployer/support/bench.ts";
import { shop, web } from "../../docker/compose/support/project.ts";
import { BoundProject } from "./support/bound-project.ts";

/** Each comment in the file is a pattern for the one obstacle of its line. Returns those without a line. */
async function assertObstacles(project: BoundProject, text: string): Promise<readonly string[]> {
  project.write({ "compose.yml": text });
  const { version } = project.cluster.fake.view;
  const { code, err } = await project.tryUp();
  const lines = err
    .replace(/^.*nothing was changed:\n/s, "")
    .trim()
    .split("\n");
  for (const [index, written] of text.split("\n").entries()) {
    const [, pattern] = written.split(" # ");
    const found = lines.filter((line) => line.includes(`compose.yml:${index + 1}: `));
    assert.equal(found.length, pattern === undefined ? 0 : 1, `${written}\n${err}`);
    assert.match(found[0] ?? "", new RegExp(pattern ?? ""));
  }
  assert.deepEqual([code, project.uploads.size, project.cluster.fake.view.version], [1, 0, version]);
  return lines.filter((line) => !line.includes("compose.yml:"));
}

test("the files, the binds and the managers do not hide each other's obstacles", async (t) => {
  const project = new BoundProject(
    t,
    {},
    { "ok/Dockerfile": "", "bad/.wh.a": "", empty: "", big: "x".repeat(600_000) },
  );
  await project.cluster.deploy(shop(web("ports: [80:80, 443:443]")).spec);
  project.control = { listClusterVolumes: () => Readable.from([{ volumes: [{ name: "there" }] }]) };
  const text = `services:
  app:
    build: ok
    privileged: true # add --allow privileged
    env_file: absent.env # no such file
    restart: sometimes # valid values are
    cap_add: [FLY] # unknown capability
    working_dir: here # must be an absolute path
    dns: [a.example] # must be an IP address
    mem_limit: 1k # at least 4MiB
    ports:
      - 80:80 # in use by service 'shop_web'.*publish a different port
      - 443:443 # port '443' is already in use
      - 192.0.2.9:81:80 # no node has the address
    networks: [proxy, odd]
    secrets: [key, absent, empty, big]
    volumes:
      - ./ok:/ok:ro
      - ./bad:/bad:ro # cannot send
      - ./ok:relative:ro # not an absolute
      - {type: bind, source: ./absent, target: /absent} # does not exist: create it
      - old:/old
      - there:/there
      - far:/far
  sidecar:
    image: Sidecar # invalid image reference
    network_mode: service:app
    runtime: runsc # not supported: remove it
  source:
    build: absent # cannot build, because ./absent does not exist
    networks: [undeclared] # undefined network
  nothing: {} # neither an image nor a build
networks:
  proxy: {external: true} # network create -d overlay proxy
  odd: {ipam: {config: [{subnet: nonsense}]}} # nonsense
secrets:
  key: {external: true} # secret "key" is declared as external
  absent: {file: absent} # no such file
  empty: {file: empty} # larger than 0
  big: {file: big} # secret big
volumes:
  old: {external: true} # volume create old
  there: {external: true}
  far: {driver: rclone} # no available node reports volume driver`;
  assert.deepEqual(await assertObstacles(project, text), []);
});

test("all errors in reading a file come together", async (t) => {
  const text = `services:
  a:
    imag: a # Additional property
    ports: [eighty] # Does not match format
  b:
    image: \${IMAGE:?set it} # set it`;
  assert.deepEqual(await assertObstacles(new BoundProject(t, {}), text), []);
});

test("a deployer learns of all missing grants, and can plan a build", async (t) => {
  const project = new BoundProject(t, {}, { Dockerfile: "" });
  const bench = await Bench.open();
  bench.changeUser({ allow: [] });
  const control = admitImages(bench.ci, { store: bench.fake.store, clock: systemClock } as never, bench.user);
  project.cluster = bench;
  project.control = { deployStack: clientOf(control).deployStack };
  const text = `services:
  a: # requires the grant port=80
    build: .
    ports: [80:80]
    working_dir: here # absolute path
  b: # requires the grant bind=/srv
    image: private # image=private
    volumes: [/srv:/srv]
  c:
    build: .
    image: foreign # build=foreign`;
  assert.deepEqual(await assertObstacles(project, text), [
    "an admin can allow this with `tsswarm user update --allow-add port=80 --allow-add bind=/srv ci`",
  ]);
  project.edit({ a: { image: undefined, build: ".", environment: { FORMAT: "{{ title }}" } } });
  assert.match(await project.up("--plan"), /Would build shop-a:latest.*\+ service shop_a/s);

  const services = [
    { spec: service({ image: "shop-web", imageDigest: PLANNED_DIGEST }), dependsOn: [], preDeploy: false },
  ];
  const unbuilt = stackMessages({ ...shop(web()).spec, services }, { listObstacles: true });
  await assertDenied(collectPages(control.deployStack(unbuilt, LOCAL)), /shop-web/);
  bench.allow();
  await assertDenied(bench.submit(shop(web("ports: [80:80]")).spec, { listObstacles: true }), /port=80/);
});

test("an error of stack deploy names the .env that would prevent it", async (t) => {
  for (const keys of [{ volumes: ["${STORE}:/store"] }, { environment: ["A=${STORE:?}"] }]) {
    const project = new BoundProject(t, { a: keys }, { ".env": "STORE=./store" });
    const { code, err } = await project.stackDeploy("--plan");
    assert.equal(code, 1);
    assert.match(err, /add --env-file \S+, or deploy with "tsswarm up"/);
    await project.up("--plan");
  }
});
