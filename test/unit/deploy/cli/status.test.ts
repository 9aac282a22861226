// Tests `tsswarm status` on a fake cluster: what counts as a problem, its exit code, and reads that do not answer.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import type { ClusterStatus } from "../../../../deploy/client/queries/status/status.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { because } from "../../../../proto/base/reason.ts";
import { ActiveAlert } from "../../../../proto/gen/alerts.ts";
import { StoreChange } from "../../../../proto/gen/control.ts";
import { StatsMessage } from "../../../../proto/gen/figures.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { ListRoutesResponse } from "../../../../proto/gen/routes.ts";
import { NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { type CommandOutcome, type CommandSetup, runCommand } from "../../../support/cli/run-command.ts";
import { backupState, homeCopy } from "../../../support/fixtures/volume-activity.ts";
import { BoundProject } from "./stack/support/bound-project.ts";

type Control = NonNullable<CommandSetup["control"]>;

const ROUTED = { deploy: { replicas: 2 }, "x-tsswarm": { routes: ["shop.test:80"] } };
const USAGE = { cpus: 1, cpusTotal: 4, memoryBytes: 2e9, memoryLimitBytes: 8e9, diskUsedBytes: 1e10, diskBytes: 1e11 };

class Shop extends BoundProject {
  traffic = { requests: 10, errors: 0 };
  hanging = "";
  isInMaintenance = false;
  /** Added to the stored state. */
  objects: readonly StoreChange["object"][] = [];

  static async deployed(t: TestContext, services: Readonly<Record<string, object>> = {}): Promise<Shop> {
    const shop = new Shop(t, { web: ROUTED, ...services });
    // `up` would wait for a router.
    shop.control = { listRoutes: () => Readable.from([ListRoutesResponse.create()]) };
    await shop.up();
    return shop;
  }

  status(words: readonly string[] = ["--all"], control: Control = {}, dir = "/"): Promise<CommandOutcome> {
    const { client, fake } = this.cluster;
    const { hanging, objects, traffic } = this;
    const route = { serviceId: this.cluster.service("shop_web").id, certificates: [{ host: "shop.test" }] };
    const routes = [{ ...route, maintenance: this.isInMaintenance }];
    return runCommand(["status", ...words], {
      now: fake.nowMs,
      env: { PWD: dir, ...(dir !== "/" && { COMPOSE_FILE: `${dir}/compose.yml` }) },
      control: {
        ...client,
        listRoutes: () => Readable.from([ListRoutesResponse.create({ routes, routers: [{ nodeId: "n1" }] })]),
        async *watch(request, options) {
          if (objects.length > 0)
            yield { version: 0, changes: objects.map((object) => ({ ...StoreChange.create(), object })) };
          yield* client.watch(request, options);
        },
        async *stats({ recent }) {
          assert.equal(recent, true);
          yield StatsMessage.create();
          for (const { id: nodeId, status } of fake.view.nodes.all()) {
            const services = nodeId === "n1" ? [{ name: "shop_web", traffic }] : [];
            if (nodeId !== hanging && status.state === NodeStatus_State.READY)
              yield StatsMessage.create({ nodeId, nodeName: nodeId, figures: [{ count: 1, node: USAGE, services }] });
          }
          if (hanging !== "") await new Promise(() => undefined);
        },
        ...control,
      },
    });
  }

  /** The exit code, and each problem's kind and subject. */
  async problems(words: readonly string[] = ["--all"], control: Control = {}): Promise<readonly unknown[]> {
    const { code, err, out } = await this.status([...words, "--format", "json"], control);
    assert.equal(err, "");
    return [code, ...(JSON.parse(out) as ClusterStatus).problems.map(({ kind, subject }) => `${kind}: ${subject}`)];
  }
}

function failing(error: SwarmError): () => never {
  return () => {
    throw error;
  };
}

test("a healthy cluster has one row for each stack, volume and node, and a missing backup is no problem", async (t) => {
  const shop = await Shop.deployed(t);
  shop.objects = [{ $case: "volume", value: { ...homeCopy(), disk: undefined } }];
  shop.cluster.fake.nowMs += 7_200_000;
  const { code, out } = await shop.status();
  assert.deepEqual(out.replace(/ {2,}/g, " | ").split("\n"), [
    "Everything is all right.",
    "",
    "STACK | RELEASE | DEPLOYED | TASKS | REQ/S | ERRORS | URL",
    "shop | 1 | 2 hours ago | 2/2 | 10.0 | 0% | http://shop.test",
    "",
    "VOLUME | NODE | PROTECTION | LAST BACKUP",
    "data | w1 | one copy | never",
    "",
    "NODE | STATE | CPU | MEMORY | DISK",
    ...["n1", "n2", "n3"].map((name) => `host-${name} | ready | 25% of 4 | 25% of 8GB | 10% of 100GB`),
    "",
  ]);
  assert.equal(code, 0);
});

test("a route that mostly fails is a problem, unless it had few requests or is in maintenance", async (t) => {
  const shop = await Shop.deployed(t);
  shop.traffic = { requests: 10, errors: 9 };
  const { code, out } = await shop.status();
  assert.match(
    out,
    /^1 problem needs attention.\n {2}Requests failing: shop_web: 90% .*\n {4}\$ tsswarm service logs /,
  );
  assert.equal(code, 2);
  shop.isInMaintenance = true;
  assert.deepEqual(await shop.problems(), [0]);
  shop.isInMaintenance = false;
  for (shop.traffic of [
    { requests: 10, errors: 4 },
    { requests: 2 / 30, errors: 2 / 30 },
  ])
    assert.deepEqual(await shop.problems(), [0]);
});

test("a failed release is one problem, until a deploy succeeds", async (t) => {
  const shop = await Shop.deployed(t);
  shop.edit({ web: { ...ROUTED, image: "sick:1" } });
  assert.equal((await shop.tryUp()).code, 1);
  assert.deepEqual(await shop.problems(), [2, "Deploy rolled back: shop"]);
  assert.match((await shop.status()).out, /shop: release 2: /);
  shop.edit({ web: ROUTED });
  await shop.up();
  assert.deepEqual(await shop.problems(), [0]);
});

test("a deploy in progress is no problem at any step", async (t) => {
  const shop = await Shop.deployed(t);
  shop.edit({ web: { ...ROUTED, image: "web:2" }, db: {} });
  const outcomes: CommandOutcome[] = [];
  t.mock.method(shop.disk, "follow", async () => void outcomes.push(await shop.status()));
  await shop.up();
  assert.match(outcomes[0]?.out ?? "", /in progress[^]*\nOPERATION.*\ndeploy-\w+ +stack shop/);
  assert.deepEqual(new Set(outcomes.map(({ code }) => code)), new Set([0]));
});

test("replicas are missing once a task has had time to start, but not after a task did its work", async (t) => {
  const shop = await Shop.deployed(t, { init: { restart: "no" } });
  const { fake } = shop.cluster;
  for (const task of fake.running(shop.cluster.service("shop_init").id)) fake.report(task, TaskState.COMPLETE);
  fake.fate = ({ status }) => (status.state === TaskState.STARTING ? status.state : undefined);
  fake.scale(shop.cluster.service("shop_web").id, 3);
  assert.deepEqual(await shop.problems(), [0]);
  for (let round = 0; round < 10; round += 1) if (!fake.run()) fake.step();
  assert.deepEqual(await shop.problems(), [0]);
  fake.nowMs += 120_000;
  assert.deepEqual(await shop.problems(), [2, "Missing replicas: shop_web"]);
});

test("a service that takes requests is missing if its tasks have exited or no node may run it", async (t) => {
  const shop = await Shop.deployed(t, {
    web: { ...ROUTED, restart: "on-failure" },
    db: { restart: "on-failure", ports: ["5432:5432"] },
    edge: { deploy: { mode: "global" }, ports: ["25:25"] },
    agent: { deploy: { mode: "global" } },
  });
  const { fake } = shop.cluster;
  fake.nowMs += 3_600_000;
  for (const name of ["shop_web", "shop_db"])
    for (const task of fake.running(shop.cluster.service(name).id)) fake.report(task, TaskState.COMPLETE);
  fake.settle();
  const exited = ["Missing replicas: shop_db", "Missing replicas: shop_web"];
  assert.deepEqual(await shop.problems(), [2, ...exited]);
  for (const id of ["n1", "n2", "n3"])
    fake.changeNode(id, (node) => ({ ...node, spec: { ...node.spec, availability: NodeSpec_Availability.DRAIN } }));
  fake.settle();
  assert.deepEqual(await shop.problems(), [2, ...exited.toSpliced(1, 0, "Missing replicas: shop_edge")]);
});

test("a job that left its stack partly deployed stays a problem after a release of another service", async (t) => {
  const shop = await Shop.deployed(t);
  const deploy = { mode: "replicated-job", restart_policy: { condition: "none" } };
  shop.edit({ web: ROUTED, migrate: { image: "sick:1", deploy } });
  assert.equal((await shop.tryUp("--no-rollback")).code, 1);
  assert.deepEqual(await shop.problems(), [2, "Deploy failed: shop"]);
  const { fake } = shop.cluster;
  fake.nowMs += 60_000;
  assert.equal((await shop.run(["service", "scale", "-d", "shop_web=3"])).code, 0);
  fake.settle();
  assert.deepEqual(await shop.problems(), [2, "Job failed: shop_migrate"]);
});

test("a down node is the one problem, and names the service that it took with it", async (t) => {
  const shop = await Shop.deployed(t, { db: { deploy: { placement: { constraints: ["node.id==n2"] } } } });
  const { fake } = shop.cluster;
  fake.setState("n2", NodeStatus_State.DOWN);
  fake.settle();
  assert.deepEqual(await shop.problems(["shop"]), [2, "Node down: host-n2"]);
  const { out } = await shop.status();
  assert.match(out, /tasks are missing from shop_db\n {4}\$ tsswarm why shop_db\n[^]*\nhost-n2 +down +- +- +-\n/);
});

test("a node that hangs or a read that fails is unknown, and does not hide a problem", async (t) => {
  const shop = await Shop.deployed(t);
  shop.hanging = "n1";
  const { code, out } = await shop.status();
  assert.match(
    out,
    /^No problem was found, but not everything could be checked.\n {2}Unknown: node host-n1: it did not/,
  );
  assert.match(out, /\nshop .* unknown +unknown [^]*\nhost-n1 +unknown .*\nhost-n2 +ready +25%/);
  assert.equal(code, 1);
  shop.hanging = "";
  const listAlerts = failing(new SwarmError("Unavailable", "busy"));
  assert.deepEqual(await shop.problems(["--all"], { listAlerts }), [1]);
  shop.objects = [{ $case: "backupState", value: backupState({ error: "denied", dueAtMs: 1 }) }];
  assert.deepEqual(await shop.problems(["--all"], { listAlerts }), [2, "Backup failed: data to s3"]);
});

test("a lost quorum is a problem, and any other failure to read the state is an error", async (t) => {
  const shop = await Shop.deployed(t);
  const watch = failing(new SwarmError("Unavailable", "no leader", { reason: because("no-leader") }));
  assert.deepEqual(await shop.problems(["shop"], { watch }), [2, "No quorum: "]);
  const lost = await shop.status(["--all"], { watch: failing(new SwarmError("Unavailable", "gone")) });
  assert.deepEqual(lost, { code: 1, out: "", err: "gone\n" });
});

test("a leader without releases and operations is healthy, and other alerts count unless they only inform", async (t) => {
  const shop = await Shop.deployed(t);
  const old = failing(new SwarmError("FailedPrecondition", "too old", { reason: because("unimplemented") }));
  assert.deepEqual(await shop.problems(["shop"], { listReleases: old, listOperations: old }), [0]);
  const firing = (event: string): Control => ({
    listAlerts: () => Readable.from([{ alerts: [ActiveAlert.create({ event, objectName: "x" })] }]),
  });
  assert.deepEqual(await shop.problems(["shop"], firing("backup-damaged")), [2, "Alert firing: x"]);
  assert.deepEqual(await shop.problems(["shop"], firing("image-outdated")), [0, "Notice: x"]);
});

test("a stack's status has its services and the cluster's problems, but not those of other stacks", async (t) => {
  const shop = await Shop.deployed(t);
  shop.objects = [{ $case: "backupState", value: backupState({ stack: "blog", dueAtMs: 1 }) }];
  assert.deepEqual(await shop.problems(), [2, "Backup overdue: data to s3"]);
  const here = await shop.status([], {}, shop.dir);
  assert.match(here.out, /^Stack shop is all right. For the others: tsswarm status --all\n[^]*\nshop_web +2\/2 /);
  assert.equal((await shop.status(["--all"], {}, shop.dir)).code, 2);
  shop.cluster.fake.changeNode("n3", (node) => ({
    ...node,
    description: { ...node.description, diskNearlyFull: true },
  }));
  assert.deepEqual(await shop.problems(["-p", "shop"]), [2, "Disk nearly full: host-n3"]);
  for (const [words, error] of [
    [["blog"], /^stack blog is not deployed/],
    [[""], /name is empty/],
    [["shop", "--all"], /^--all shows every stack/],
    [["--format", "table"], /only format is "json"/],
  ] as const)
    assert.match((await shop.status(words)).err, error);
});

test("50 nodes and 100 stacks fit on a screen, which keeps the rows with problems", async (t) => {
  const shop = await Shop.deployed(t);
  const { fake } = shop.cluster;
  for (let index = 4; index <= 50; index += 1) fake.addNode(`n${index}`);
  const { spec } = shop.cluster.service("shop_web");
  for (let index = 1; index < 100; index += 1) {
    const [name, labels] = [`app${index}_web`, { "com.docker.stack.namespace": `app${index}` }];
    const container = { ...spec.task.container, image: index === 99 ? "crash:1" : "web:1" };
    fake.createService(name, { ...spec, name, labels, routes: undefined, task: { ...spec.task, container } });
  }
  shop.cluster.until(() => fake.tasksOf("app99_web").some(({ quickFailures }) => quickFailures >= 3));
  fake.changeNode("n49", (node) => ({ ...node, memoryNearlyFull: true }));
  const { out } = await shop.status();
  assert.ok(out.split("\n").length <= 30, out);
  assert.match(out, /^2 problems[^]*URL\napp99 [^]*\nand 92 more\n[^]*DISK\nhost-n49 [^]*\nand 45 more: 45 ready\n$/);
  assert.ok((await shop.status(["--all", "--no-trunc"])).out.split("\n").length > 150);
});
