// Stacks that are granted by pattern, and the names that they may use.

import assert from "node:assert/strict";
import { test } from "node:test";
import { patternWarnings } from "../../../../../../deploy/client/queries/stack-patterns.ts";
import { StackNames } from "../../../../../../manager/lifecycle/users/stack-names.ts";
import { namingStack } from "../../../../../../manager/lifecycle/users/images/names.ts";
import { User, UserLimits, UserRole } from "../../../../../../proto/gen/users.ts";
import { STACK_LABEL } from "../../../../../../proto/model/service/stack.ts";
import { normalizeUser } from "../../../../../../proto/model/users/user.ts";
import { LOCAL, clientOf, make } from "../../../../../support/clusters/network-control.ts";
import { local } from "../../../../../support/clusters/volume-cluster.ts";
import { Bench, assertDenied, service } from "./support/bench.ts";

const web = (stack: string, container = {}) =>
  service(container, {}, { name: `${stack}_web`, labels: { [STACK_LABEL]: stack } });

async function open(stacks: string[], others = ["shop"]) {
  const bench = await Bench.open();
  bench.changeUser({ stacks });
  const ann = normalizeUser(
    User.fromPartial({ id: "u2", spec: { name: "ann", role: UserRole.DEPLOYER, stacks: others } }),
  );
  bench.fake.commit((tx) => tx.users.create(ann));
  return { ann, bench, view: bench.fake.view };
}

test("a pattern grants the matching stacks, with limits over all of them", async () => {
  const { bench } = await open(["pr-*"]);
  bench.limit({ replicas: 2 });
  await assertDenied(bench.create(web("prod")), /namespace=pr-NAME/);
  for (const stack of ["pr-1", "pr-2"]) await bench.create(web(stack));
  await assertDenied(bench.create(web("pr-3")), /would total 3, and the limit is 2/);
});

test("names find their stack before it exists", async () => {
  const { bench, view } = await open(["pr-*"]);
  const tags = ["pr-123-web", "pr-123-api-v2:1", "pr-web", "prod-web"];
  assert.deepEqual(
    tags.map((tag) => namingStack(view, bench.user, tag)),
    ["pr-123", "pr-123", undefined, undefined],
  );
  const mounts = [local("pr-1_a_b"), local("pr-1_a_c", { volumeLabels: { [STACK_LABEL]: "pr-1_a" } })];
  await bench.create(web("pr-1", { mounts }));
  assert.deepEqual(
    bench.service("pr-1_web").spec.task.container.mounts.map((each) => each.volumeStack),
    ["pr-1", "pr-1_a"],
  );
  await assertDenied(
    bench.create(web("pr-2", { mounts: [local("pr-{{.Task.Slot}}_a")] })),
    /requires the grant volume=/,
  );
});

test("an invented stack takes no names from another", async () => {
  const { ann, bench, view } = await open(["shop_*", "shop-*"]);
  await assertDenied(bench.create(web("shop_db")), /reserved for stack shop/);
  await assertDenied(make(bench.ci, "shop_default", { labels: { [STACK_LABEL]: "shop_default" } }), /reserved/);
  await bench.create(web("shop-api"));
  assert.equal(namingStack(view, ann, "shop-api-server"), "shop");
  assert.equal(namingStack(view, bench.user, "shop-web"), undefined);
});

test("a pattern as a label does not shorten the prefix that names need", async () => {
  const { bench } = await open(["pr*"]);
  await assertDenied(bench.create({ ...web("pr*"), name: "proxy" }), /must begin with/);
});

test("a longer pattern reserves its names", async () => {
  const { ann, bench, view } = await open(["shop_pr*", "shop-pr-*"]);
  await bench.create(web("shop_pr1"));
  assert.equal(new StackNames(view, ann).stackOf("shop_pr2_data"), undefined);
  assert.equal(namingStack(view, ann, "shop-pr-2-web"), undefined);
});

test("the admin is warned of the stacks that a pattern includes, and cannot grant them all", async () => {
  const { bench } = await open(["x"], ["shop", "blog-*"]);
  const client = { control: () => Promise.resolve(clientOf(bench.control)), signal: LOCAL.signal };
  const warnings = await patternWarnings(client, "ci", ["b*", "pr-*", "shop-*"]);
  assert.deepEqual(
    warnings.map((text) => text.split(": ")[1]),
    ["bank, blog-* (user ann)", "shop (user ann)"],
  );
  const { meta, spec } = bench.user;
  const request = { ref: "ci", version: meta.version, spec: { ...spec, stacks: ["*"] } };
  await assert.rejects(bench.control.updateUser(request, LOCAL), /a pattern is the beginning of a stack name/);
});

test("an update that omits the quotas removes them", async () => {
  const { bench } = await open(["pr-*"]);
  bench.limit({ volumeBytes: 1, backups: 2, builds: 3 });
  const spec = { ...bench.user.spec, limits: UserLimits.create() };
  await bench.control.updateUser({ ref: "ci", version: bench.user.meta.version, spec }, LOCAL);
  const { backups, builds, volumeBytes } = bench.user.spec.limits;
  assert.deepEqual([volumeBytes, backups, builds], [undefined, undefined, undefined]);
});
