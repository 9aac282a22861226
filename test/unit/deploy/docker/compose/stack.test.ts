// Tests converting Compose files to a stack spec without a cluster: Docker's names, labels and defaults, service order,
// warnings and errors.

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  FileReference,
  Mount,
  Mount_Type,
  RestartPolicy_Condition as Restart,
} from "../../../../../proto/gen/specs.ts";
import { StackDependency_Condition as Condition } from "../../../../../proto/gen/stacks.ts";
import { shop, specOf, web } from "./support/project.ts";

const OURS = { "com.docker.stack.namespace": "shop" };

test("a bare service has Docker's name, labels, network and alias", () => {
  const { labels, mode, task } = specOf(web());
  assert.deepEqual(labels, { ...OURS, "com.docker.stack.image": "nginx" });
  assert.deepEqual([task.container.image, task.container.labels], ["nginx:latest", OURS]);
  assert.deepEqual(mode, { $case: "replicated", value: { replicas: 1 } });
  assert.deepEqual(task.networks, [{ target: "shop_default", aliases: ["web"], addresses: [], driverOptions: {} }]);
  const networks = shop(web()).spec.networks.map((each) => [each.name, each.driver, each.labels]);
  assert.deepEqual(networks, [["shop_default", "overlay", OURS]]);
});

test("creates only networks that are used and not external", () => {
  const file = `${web("networks: {a: {aliases: [x]}, b: , c: }")}networks: {a: , b: {name: real}, c: {external: true}, d: }`;
  assert.deepEqual(
    shop(file).spec.networks.map(({ name }) => name),
    ["real", "shop_a"],
  );
  assert.deepEqual(
    specOf(file).task.networks.map(({ target, aliases }) => `${target} ${aliases.join()}`),
    ["c web", "real web", "shop_a x,web"],
  );
});

test("passes on a network's IPAM options unless they are empty", () => {
  const read = (options: string): unknown =>
    shop(`${web()}networks: {default: {ipam: {options: ${options}}}}`).spec.networks[0]?.ipamOptions;
  assert.deepEqual([read("{pool: a}"), read("{}")], [{ values: { pool: "a" } }, undefined]);
});

test("network_mode none always applies, and host applies under up", () => {
  const files = [web("network_mode: none"), web("network_mode: host")];
  assert.deepEqual(
    [false, true].flatMap((isUp) =>
      files.map((file) => shop(file, { isUp }).spec.services[0]?.spec?.task?.networks[0]?.target),
    ),
    ["none", "shop_default", "none", "host"],
  );
});

test("volumes, binds and tmpfs", () => {
  const file = `${web("volumes: ['data:/d:ro', 'old:/o', '/a/../b:/b']", "tmpfs: /run:size=1k,mode=700")}volumes: {data: , old: {external: true}}`;
  assert.deepEqual(specOf(file).task.container.mounts, [
    Mount.create({ type: Mount_Type.VOLUME, source: "shop_data", target: "/d", readOnly: true, volumeLabels: OURS }),
    Mount.create({ type: Mount_Type.VOLUME, source: "old", target: "/o" }),
    Mount.create({ type: Mount_Type.BIND, source: "/b", target: "/b" }),
    Mount.create({ type: Mount_Type.TMPFS, target: "/run", tmpfsSizeBytes: 1_024, tmpfsMode: 0o700 }),
  ]);
});

test("secrets and configs come from files, variables and the file itself, and keep their short names inside", () => {
  const file = `${web("secrets: [a, b, {source: e, target: t, uid: '7', mode: '0400'}]", "configs: [c]")}
secrets: {a: {file: a.txt}, b: {environment: B}, e: {external: true}}
configs: {c: {content: "b=$B"}}`;
  const { secrets, configs, services } = shop({ "compose.yml": file, "a.txt": "$B\r\n" }, { env: { B: "2" } }).spec;
  const contents = [...secrets, ...configs].map(({ name, data }) => `${name} ${Buffer.from(data).toString()}`);
  assert.deepEqual(contents, ["shop_a $B\r\n", "shop_b 2", "shop_c b=2"]);
  const access = { privateMode: 0o400, sourceUid: 0, sourceGid: 0, setsUid: true, setsGid: false, setsMode: true };
  assert.deepEqual(services[0]?.spec?.task?.container?.secrets.slice(0, 2), [
    FileReference.create({ name: "e", target: "t", uid: "7", gid: "0", mode: 0o400, access }),
    FileReference.create({ name: "shop_a", target: "a", uid: "0", gid: "0", mode: 0o444 }),
  ]);
});

test("keys outside deploy apply where deploy does not set them", () => {
  const { mode, task } = specOf(
    web(
      "scale: 3",
      "cpus: 0.5",
      "mem_limit: 1g",
      "restart: on-failure:4",
      "deploy: {resources: {limits: {memory: 8m}}}",
    ),
  );
  assert.deepEqual(mode.value, { replicas: 3 });
  assert.deepEqual([task.limits.nanoCpus, task.limits.memoryBytes], [500_000_000, 8_388_608]);
  assert.deepEqual([task.restart.condition, task.restart.maxAttempts], [Restart.ON_FAILURE, 4]);
});

test("capabilities, hosts, an emptied entrypoint and no-new-privileges", () => {
  const { container } = specOf(
    web(
      "cap_add: [net_admin]",
      "cap_drop: [ALL, CHOWN]",
      "extra_hosts: ['a=[::1]']",
      "entrypoint: ['']",
      "command: a b",
      "security_opt: ['no-new-privileges:true']",
    ),
  ).task;
  assert.deepEqual(
    [container.capabilityAdd, container.capabilityDrop, container.hosts],
    [["CAP_NET_ADMIN"], ["ALL"], ["::1 a"]],
  );
  assert.deepEqual([container.command, container.args, container.noNewPrivileges], [["a", "b"], [], true]);
});

test("a service whose completion is awaited becomes a job with one attempt", () => {
  const file = `${web("depends_on: {seed: {condition: service_completed_successfully}, gone: {required: false}}")}  db: {image: x}
  migrate: {image: x, x-pre-deploy: true, depends_on: {db: {condition: service_healthy}}}
  seed: {image: x}`;
  const rows = shop(file).spec.services.map(({ spec, preDeploy, dependsOn }) => [
    spec?.mode?.$case,
    spec?.task?.restart?.condition,
    preDeploy,
    ...dependsOn,
  ]);
  assert.deepEqual(rows, [
    ["replicated", Restart.ANY, false],
    ["replicatedJob", Restart.NONE, true, { service: "shop_db", condition: Condition.HEALTHY, restart: undefined }],
    ["replicatedJob", Restart.NONE, false],
    ["replicated", Restart.ANY, false, { service: "shop_seed", condition: Condition.COMPLETED, restart: undefined }],
  ]);
});

test("a depends_on that docker stack ignored does not stop a deploy", () => {
  const { spec, notes } = shop(`${web("depends_on: [a, far]")}  a: {image: x, depends_on: [web]}`);
  assert.deepEqual(
    spec.services.map(({ dependsOn }) => dependsOn.map(({ service }) => service)),
    [[], []],
  );
  assert.deepEqual(notes, [
    "compose.yml:5: depends_on cycle detected: web -> a -> web; these services start together",
    "compose.yml:4: depends_on far is ignored: the stack has no such service",
  ]);
});

test("services in a dependency cycle start together, after their dependencies and before their dependents", () => {
  const needs = { a: "b, d", b: "c", c: "b, a, db", d: "c", db: "", top: "c" };
  const lines = Object.entries(needs).map(([key, others]) => `  ${key}: {image: x, depends_on: [${others}]}`);
  assert.deepEqual(
    shop(`services:\n${lines.join("\n")}`).spec.services.map(({ dependsOn }) =>
      dependsOn.map(({ service }) => service).join(),
    ),
    ["", "", "shop_db", "", "", "shop_c"],
  );
});

test("an update waits as long as the file gives a task to start", () => {
  const deadline = (period: string): number | undefined =>
    shop(web(`healthcheck: {start_period: ${period}}`)).spec.services[0]?.spec?.update?.progressDeadlineMs;
  assert.deepEqual([deadline("1m"), deadline("20m")], [undefined, 1_800_000]);
});

test("warns once about each unsupported key, naming the files that use it", () => {
  const files = {
    "compose.yml": `${web("privileged: false")}  a: {image: x, build: .}`,
    "compose.dev.yml": web("build: ."),
  };
  assert.deepEqual(shop(files).notes, [
    "compose.yml:5: build is ignored: use --build to build the image (also compose.dev.yml:4)",
  ]);
});

test("security options that ask for the default need no note", () => {
  assert.deepEqual(shop(web("security_opt: [apparmor=docker-default, 'label:disable']")).notes, []);
});

test("rejects unsupported security settings and invalid values, with their line", () => {
  const refused: readonly (readonly [string, RegExp])[] = [
    [
      `${web()}networks: {default: {driver: macvlan, driver_opts: {encrypted: ""}}}`,
      /only overlay networks can be encrypted/,
    ],
    [web("ports: ['127.0.0.1:5432:5432']"), /only on 127.0.0.1/],
    [web("security_opt: ['apparmor:strict']"), /profile strict replaces the default: add --allow apparmor/],
    [web("security_opt: ['label:type:web_t']"), /label:type:web_t is not supported/],
    [web("network_mode: service:vpn"), /service:vpn is not supported/],
    [web("runtime: runsc"), /runsc is not supported/],
    [web("deploy: {mode: globl}"), /invalid mode "globl"/],
    [web("secrets: [constructor]"), /undefined secret "constructor"/],
    [web("depends_on: {web: {condition: service_started}}"), /cycle detected: web -> web/],
    [`${web()}secrets: {s: {file: no.txt}}`, /secret s: open \/app\/no.txt/],
  ];
  for (const [file, why] of refused) assert.throws(() => shop(file), new RegExp(`compose.yml:4: .*${why.source}`));
});
