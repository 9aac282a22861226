// Tests a deployer's stack deploys, from Compose files to the passes that carry them out.

import assert from "node:assert/strict";
import { test } from "node:test";
import { FileKind } from "../../../../../../proto/gen/files.ts";
import { FileSpec } from "../../../../../../proto/gen/specs.ts";
import { ProjectClaim } from "../../../../../../proto/gen/stack-projects.ts";
import type { StackSpec } from "../../../../../../proto/gen/stacks.ts";
import { DeploymentState } from "../../../../../../proto/model/service/stack.ts";
import { stackMessages } from "../../../../../../proto/rpc/stack-messages.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { shop, web } from "../../../../deploy/docker/compose/support/project.ts";
import { BANK, Bench, HOST_BIND, assertDenied, service } from "./support/bench.ts";

const ORDINARY = `
services:
  web:
    image: web:1
    ports: ["8080:80"]
    depends_on: [db]
  db:
    image: postgres:17
    environment: { POSTGRES_PASSWORD_FILE: /run/secrets/password }
    secrets: [password]
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: { test: pg_isready, interval: 5s }
volumes: { data: {} }
secrets: { password: { file: ./password } }
`;

function stack(text: string, password = "1"): StackSpec {
  return shop({ "compose.yml": text, password }).spec;
}

test("an ordinary stack needs only its port, and an admin's deploy of it replaces no task", async () => {
  const bench = await Bench.open();
  await assertDenied(
    bench.submit(stack(ORDINARY)),
    /stack shop:\n {2}service shop_web: publishing port 8080 [^\n]*\nan admin/,
  );
  bench.allow("port=8080");
  for (const password of ["1", "2"]) {
    await bench.submit(stack(ORDINARY, password));
    assert.equal(bench.finish().state, DeploymentState.COMPLETE);
  }
  const running = bench.running();
  await bench.deploy(stack(ORDINARY, "2"));
  assert.deepEqual(bench.running(), running);
  await bench.submit(stack(web()), { prune: true });
  bench.finish();
  assert.deepEqual(Object.keys(bench.running()).sort(), ["bank_db", "shop_web"]);
  await bench.ci.removeStack({ stack: "shop", requestId: "" }, LOCAL);
  bench.finish();
  assert.deepEqual(Object.keys(bench.running()), ["bank_db"]);
});

test("a deployer's project owns its stack, and a rejection does not show the owner's host or path", async () => {
  const bench = await Bench.open();
  const at = (path: string) => ({ project: ProjectClaim.create({ identity: { host: "laptop", path } }) });
  await bench.submit(stack(web()), at("/home/ann/shop"));
  bench.finish();
  const rejection = /stack shop belongs to another project, and this one is \/srv\/shop on laptop/;
  const context = { ...LOCAL, caller: { kind: "user", name: "ci", keyHash: "", addr: "" }, user: bench.user } as const;
  const deploy = bench.ci.deployStack(stackMessages(stack(web()), at("/srv/shop")), context);
  await assert.rejects(Array.fromAsync(deploy), rejection);
  await assert.rejects(bench.ci.removeStack({ stack: "shop", requestId: "", ...at("/srv/shop") }, context), rejection);
});

test("one denial names every missing grant", async () => {
  const bench = await Bench.open();
  const text = `${web('ports: ["80:80"]', "cap_add: [NET_ADMIN]")}  db:\n    image: db\n    volumes: ["/srv:/srv"]\n`;
  await assertDenied(
    bench.submit(stack(text)),
    /--allow-add bind=\/srv --allow-add capability=NET_ADMIN --allow-add port=80 ci`$/,
  );
  await assertDenied(bench.submit({ ...stack(web()), name: "bank" }, { dryRun: true }), /no access to stack bank/);
});

test("a plan does not tell whether another stack's secret has the given content", async () => {
  const bench = await Bench.open();
  const text = `${web("secrets: [key]")}secrets: { key: { name: bank_key, file: ./password } }`;
  for (const guess of ["1", "2"])
    await assertDenied(
      bench.submit(stack(text, guess), { dryRun: true }),
      /shop:\n {2}secret bank_key: it belongs to stack bank, which[^\n]*$/,
    );
});

test("a deploy cannot update another stack's service through a secret", async () => {
  const bench = await Bench.open();
  await bench.createAsAdmin(
    service({ env: ["PIN=1234"], secrets: [{ name: "shop_key" }] }, {}, { name: "bank_web", labels: BANK }),
  );
  const text = `${web("secrets: [key]")}secrets: { key: { file: ./password } }`;
  for (const dryRun of [true, false])
    await assertDenied(bench.submit(stack(text, "2"), { dryRun }), /service bank_web: it belongs to stack bank/);
});

test("a waiting step does not use another object that has taken the name", async () => {
  const bench = await Bench.open();
  const kind = FileKind.SECRET;
  await bench.submit(stack(`${web("secrets: [shop_key]")}secrets: { shop_key: { external: true } }`));
  await bench.ci.removeFile({ kind, ref: "shop_key" }, LOCAL);
  const spec = { ...FileSpec.create({ name: "shop_key" }), labels: BANK };
  await bench.control.createFile({ kind, spec, data: Buffer.from("theirs") }, LOCAL);
  assert.match(bench.finish().reason, /secret not found: shop_key/);
});

test("an admin's service may stay in the file unchanged, and a deploy cannot restore its earlier version", async () => {
  const bench = await Bench.open();
  const text = `${web('volumes: ["/srv:/srv"]')}  db:\n    image: db:1\n`;
  await bench.deploy(stack(text));
  await bench.submit(stack(text.replace("db:1", "db:2")));
  assert.equal(bench.finish().state, DeploymentState.COMPLETE);
  await assertDenied(bench.submit(stack(text.replace("nginx", "other"))), /bind=\/srv/);
  await bench.update(service({ ...HOST_BIND, image: "stuck:1", mounts: [] }), {}, bench.control);
  await assertDenied(bench.submit(stack(web())), /earlier version.*bind=\/srv/);
});

test("on a shared network, a service loses its short alias, with a warning", async () => {
  const bench = await Bench.open();
  bench.allow("network=proxy");
  const { warnings } = await bench.submit(
    stack(`${web("networks: [default, proxy]")}networks: { proxy: { external: true } }`),
  );
  assert.deepEqual(warnings, [
    "service shop_web: on the shared network proxy, its DNS name is shop_web, without the alias web",
  ]);
  bench.finish();
  assert.deepEqual(
    bench.service("shop_web").spec.task.networks.map(({ aliases }) => aliases),
    [[], ["web"]],
  );
});

test("an admin can give driver options to a volume that a deployer declared", async () => {
  const bench = await Bench.open();
  const text = (volume: string): string => `${web("volumes: [data:/data]")}volumes: { data: ${volume} }`;
  const bound = (): unknown => bench.service("shop_web").spec.task.container.mounts[0]?.volumeStack;
  await bench.submit(stack(text("{}")));
  bench.finish();
  assert.equal(bound(), "shop");
  await bench.deploy(stack(text("{ driver_opts: { type: tmpfs, device: tmpfs } }")));
  assert.equal(bound(), undefined);
});

test("a deployer can neither name a volume plugin nor take over the volume that an admin gave to one", async () => {
  const bench = await Bench.open();
  const text = (volume: string): string => `${web("volumes: [data:/data]")}volumes: { data: ${volume} }`;
  const bound = (): unknown => bench.service("shop_web").spec.task.container.mounts[0]?.volumeStack;
  await assertDenied(bench.submit(stack(text("{ driver: rclone }"))), /volume driver rclone/);
  await bench.submit(stack(text("{}")));
  bench.finish();
  // The node that lists the plugin never describes it, so the deploy times out.
  bench.drivers.set("n1", ["rclone"]);
  await bench.deploy(stack(text("{ driver: rclone }")), { noRollback: true });
  assert.equal(bound(), undefined);
  await assertDenied(bench.submit(stack(text("{}"))), /requires the grant volume=shop_data/);
});
